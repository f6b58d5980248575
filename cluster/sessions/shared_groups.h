// The replicated part of shared subscriptions whose groups hash to this shard: who is a member, and
// the messages that wait for one.
//
// A group exists while it has members or messages, or is a declared queue. Its messages have
// numbers of their own; a pick takes one out (into the shard's outbox), at whatever place it
// stands. The leader decides which messages of a group without a durable member are committed.
//
// The part of a spread group is held like a group of that name, with some of its members.
//
// Thread: the shard's worker. Owner: ShardState. Errors: load answers Corrupt with the key.
// Spec: MQTT 5 §4.8.2; rules, "Shared groups".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/sessions/ending.h"
#include "cluster/sessions/job.h"
#include "cluster/sessions/message_store.h"
#include "cluster/sessions/queue_settings.h"
#include "cluster/sessions/timers.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/group_parts.h"
#include "cluster/topics/shard_usage.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

struct GroupMessage {
    GroupMessage() = default;
    GroupMessage(BodyId its_body, uint32_t size, ClusterTime expiry, uint8_t its_qos)
        : body(its_body), expires_at(expiry), bytes(size), qos(its_qos) {}

    // In this order, an entry of SharedGroup::messages takes 64 bytes.
    BodyId body;
    ClusterTime expires_at;  // 0: never
    uint32_t bytes = 0;
    uint8_t qos = 0;
};

// The most protective policy, and the larger of each limit. A total remains if both have the same
// account.
[[nodiscard]] QueueLimits widest(const QueueLimits& one, const QueueLimits& other);

struct SharedGroup {
    uint64_t id = 0;                   // in this shard, never reused
    std::string name;                  // "name/filter"
    std::vector<GroupMember> members;  // in the order of joining
    MessageNumber next{1};
    std::map<MessageNumber, GroupMessage> messages;
    uint64_t bytes = 0;
    uint64_t retrying = 0;  // of the messages, those from kFirstRetry on
    ClusterTime purge_at;
    uint32_t cap = 0;  // above a node's budget it holds no more messages than this; 0: none
    bool dirty = false;
    bool has_counter = false;  // `next` also has a record of its own
    // Of a home: parts that are made from this serial on are its own. 0: it is not spread.
    RouteSerial spread_serial{};
    GroupParts parts{};    // of a home: what its route is to list
    uint64_t home_id = 0;  // of a part: the group's `id` at its home
    // From the members, by sum_up(): the user of all, if they have the same, and the widest of
    // their rules and grants.
    MemberSettings settings{};
    bool all_have_rules = false;
    std::optional<QueueSettings> declared{};  // a part has those of its home

    void sum_up();
    // The tenants whose messages it stores: those of its definition, or else of any member.
    [[nodiscard]] mqtt::TenantGrant grant() const;

    // Whether it has a message that waits only for a member.
    [[nodiscard]] bool has_waiting() const { return messages.size() > retrying; }
    [[nodiscard]] bool is_part() const { return home_id != 0; }
    [[nodiscard]] bool is_spread() const { return is_part() || spread_serial != RouteSerial(); }
    [[nodiscard]] bool any_durable() const;
    [[nodiscard]] const GroupMember* find(const Destination& member) const;
};

class SharedGroups {
  public:
    explicit SharedGroups(ShardUsage& usage) : usage_(usage) {}

    [[nodiscard]] SharedGroup* find(std::string_view name);
    [[nodiscard]] const SharedGroup* find(std::string_view name) const;
    [[nodiscard]] SharedGroup* find(uint64_t id);
    // An existing group or a new one.
    SharedGroup& get(std::string_view name);

    void spread(SharedGroup& group, RouteSerial serial);

    // Adds, updates or removes a member; an older serial changes nothing. True: it changed.
    bool change_member(SharedGroup& group, const GroupMember& member, bool remove);
    // The best QoS of the members; nothing when there are none.
    [[nodiscard]] static std::optional<mqtt::QoS> best_qos(const SharedGroup& group);
    // Groups with a member connected to this or an earlier incarnation of the node.
    [[nodiscard]] std::vector<std::string> with_node(Incarnation node, std::size_t max) const;
    // Removes the members of that node.
    void remove_node(SharedGroup& group, Incarnation node);

    // Takes over the caller's reference to the body.
    MessageNumber push(SharedGroup& group, const GroupMessage& message, storage::StateBatch& batch);
    // The same for a job that waits for its retry.
    void push_retry(SharedGroup& group, const GroupMessage& message, ClusterTime due,
                    storage::StateBatch& batch);
    // The retry that is due first, and the `id` of its group.
    [[nodiscard]] std::optional<std::pair<MessageNumber, uint64_t>> first_retry() const {
        return first_retries_.empty() ? std::nullopt : std::optional(*first_retries_.begin());
    }
    // The caller gets the reference to the body back.
    std::optional<GroupMessage> take(SharedGroup& group, MessageNumber number, Ending why,
                                     storage::StateBatch& batch);
    // Removes the group and its record. Requires: no messages.
    void erase(SharedGroup& group, storage::StateBatch& batch);
    // From now on a message for a large group does not rewrite its members.
    void use_counters() { counters_ = true; }
    void mark(SharedGroup& group);
    void end_entry(storage::StateBatch& batch);

    [[nodiscard]] const std::map<std::string, SharedGroup, std::less<>>& all() const {
        return groups_;
    }
    // The sorted names of the groups whose filters can match the topic, by their levels before the
    // first wildcard.
    [[nodiscard]] std::vector<std::string> near(std::string_view topic) const;
    // In the queues of all groups.
    [[nodiscard]] uint64_t messages() const { return messages_; }
    // In those of spread groups.
    [[nodiscard]] uint64_t spread_messages() const { return spread_messages_; }
    [[nodiscard]] uint64_t spread_bytes() const { return spread_bytes_; }
    [[nodiscard]] uint64_t next_id() const { return next_id_; }
    void set_next_id(uint64_t id) { next_id_ = id; }
    [[nodiscard]] uint64_t digest() const;

    [[nodiscard]] Status load(const storage::StateStore& store, MessageStore& bodies,
                              Timers& timers);
    [[nodiscard]] Status load_group(std::string_view key, std::string_view value);
    [[nodiscard]] Status load_message(std::string_view key, std::string_view value,
                                      MessageStore& bodies);

  private:
    friend class ShardInvariants;
    void index(std::string_view name);
    void count(SharedGroup& group, const GroupMessage& message, bool added);
    void insert_retry(SharedGroup& group, MessageNumber number, const GroupMessage& message);
    // Call it with false before the group's retries change, and with true afterwards.
    void list_first_retry(const SharedGroup& group, bool listed);

    ShardUsage& usage_;
    std::map<std::string, SharedGroup, std::less<>> groups_;
    std::map<uint64_t, SharedGroup*> by_id_;
    // The filter and the name of each group, which point into the keys of groups_.
    std::set<std::pair<std::string_view, std::string_view>> by_filter_;
    std::set<std::pair<MessageNumber, uint64_t>> first_retries_;  // one for each group that has any
    std::vector<std::string> dirty_;
    bool counters_ = false;
    uint64_t next_id_ = 1;
    uint64_t messages_ = 0;
    uint64_t spread_messages_ = 0;
    uint64_t spread_bytes_ = 0;
};

}  // namespace quorate::cluster
