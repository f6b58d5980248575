// The sessions of a shard by id, by Client Identifier and by the incarnation that holds their
// connection, and the writing of their records.
//
// Changes to a session are marked and written once per Raft entry, so that a burst of messages
// and acknowledgements costs one cursor record.
//
// Thread: the shard's worker. Owner: ShardState. Errors: load answers Corrupt with the key.
// Spec: rules.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/sessions/session.h"
#include "cluster/sessions/session_index.h"
#include "cluster/sessions/timers.h"
#include "cluster/topics/shard_usage.h"
#include "cluster/topics/user_counts.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/base/sorted_blocks.h"
#include "proto/mqtt/prefix_index.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

class SubscriptionIndex;

class SessionTable {
  public:
    enum Dirty : uint8_t { kRecord = 1, kCursor = 2, kReceived = 4 };

    struct Itself {
        SessionId operator()(SessionId id) const { return id; }
    };
    using Ids = SortedBlocks<SessionId, Itself>;

    // `users` may be null: nobody asks.
    SessionTable(UserCounts* users, ShardUsage& usage) : users_(users), usage_(usage) {}
    ~SessionTable();
    SessionTable(const SessionTable&) = delete;
    SessionTable& operator=(const SessionTable&) = delete;

    [[nodiscard]] Session* find(SessionId id);
    [[nodiscard]] const Session* find(SessionId id) const;
    [[nodiscard]] Session* find(std::string_view client_id);
    [[nodiscard]] const Session* find(std::string_view client_id) const;

    // Of the first message of every session made from now on.
    void set_first_number(MessageNumber number) { first_number_ = number; }
    // From now on, the entries of a queue are removed as soon as it is empty. Most have not left
    // the write-back buffer by then, and so never reach a file.
    void remove_promptly() { prompt_ = true; }
    // Requires: no session has this client id.
    Session& create(const SessionName& name, bool durable);
    // It was nobody's. Requires: not `identity` empty; the caller marks the record.
    void give(Session& session, std::string_view identity);
    // Removes it and all its records. Requires: timers and body references are dealt with.
    void erase(Session& session, storage::StateBatch& batch);

    void attach(Session& session, const Attachment& attachment);
    void detach(Session& session);
    // Sessions held by this or an earlier incarnation of the node, at most `max`, by incarnation
    // and id.
    [[nodiscard]] std::vector<SessionId> held_by(Incarnation incarnation, std::size_t max) const;
    [[nodiscard]] std::vector<Incarnation> incarnations() const;

    // Its queue, or what it has suspended, has grown by so many bytes.
    void count_queued(const Session& session, int64_t bytes) {
        if (session.of_tenant) [[unlikely]]
            usage_.add_to_session(session.id, bytes, [&] { return session.own_name().tenant; });
    }
    // It has gained or lost the subscription.
    void index_filter(const Session& session, std::string_view filter, bool added) {
        if (!session.of_tenant) names_.change_filter(filter, session.id.value(), added);
    }
    // It has the client IDs under a tenant's root, and the filters of sessions outside tenants.
    [[nodiscard]] const mqtt::PrefixIndex& names() const { return names_; }
    // These two are as of the last end_entry(). The first has all that have a will, an entry in the
    // queue or a cap, and connected ones that have had that.
    [[nodiscard]] const Ids& keeping(bool of_tenant) const {
        return of_tenant ? keeping_in_tenants_ : keeping_;
    }
    // Those that are away, and whose queues hold a backlog; see kOfflineBacklogMessages.
    [[nodiscard]] const Ids& backlogged() const { return backlogged_; }

    void mark(Session& session, uint8_t dirty);
    // `free_queue`: remove what was acknowledged now, whatever little it is (the session went
    // away).
    void free_queue(Session& session, bool now, storage::StateBatch& batch);
    void end_entry(storage::StateBatch& batch);

    // In order of id.
    template <typename Visit>
    void for_each(Visit&& visit) const {
        for (const auto& session : index_.all())
            visit(std::as_const(*session));
    }
    // Those that have a connection, in order of incarnation and id.
    template <typename Visit>
    void for_each_attached(Visit&& visit) const {
        for (const auto& [incarnation, id] : held_)
            visit(*find(id));
    }
    // Those that have had a shared subscription as of the last end_entry(), in order of id.
    template <typename Visit>
    void for_each_sharing(Visit&& visit) const {
        for (const SessionId id : sharing_)
            visit(*find(id));
    }
    // In order of id.
    [[nodiscard]] std::vector<const Session*> ordered(SessionId after, std::size_t max) const;
    [[nodiscard]] uint64_t size() const { return index_.all().size(); }
    [[nodiscard]] uint64_t attached() const { return attached_; }
    [[nodiscard]] uint64_t durable() const { return durable_; }
    // Index entries of all queues as of the last end_entry(), settled ones between open ones
    // included.
    [[nodiscard]] uint64_t queue_slots() const { return queue_slots_; }
    [[nodiscard]] SessionId next_id() const { return next_id_; }
    [[nodiscard]] uint64_t digest() const;

    // Start.
    void set_next_id(SessionId id) { next_id_ = id; }
    // Sessions, then cursors, entries, received ids and subscriptions; arms the timers.
    [[nodiscard]] Status load(const storage::StateStore& store, MessageStore& bodies,
                              SubscriptionIndex& subscriptions, Timers& timers);
    // One record of any of the families above, in that order.
    [[nodiscard]] Status load_record(std::string_view key, std::string_view value,
                                     MessageStore& bodies, SubscriptionIndex& subscriptions);

  private:
    friend class ShardInvariants;
    void write(Session& session, storage::StateBatch& batch);
    void count(const Session& session, int difference);
    // It has entered or left the table.
    void enroll(const Session& session, bool added);
    [[nodiscard]] static bool keeps_something(const Session& session);
    [[nodiscard]] static bool has_backlog(const Session& session);
    void list(Session& session, bool keeps, bool backlogged);
    void count_slots(Session& session);
    [[nodiscard]] bool load_session(SessionId id, std::string_view value, MessageStore& bodies);
    [[nodiscard]] static bool load_entry(Session& session, uint64_t number, std::string_view value,
                                         MessageStore& bodies);
    [[nodiscard]] static bool load_subscription(Session& session, std::string_view filter,
                                                std::string_view value,
                                                SubscriptionIndex& subscriptions);
    [[nodiscard]] static bool load_replay(Session& session, std::string_view filter,
                                          std::string_view value);
    [[nodiscard]] static bool load_topic(Session& session, uint16_t id, std::string_view value);

    UserCounts* users_;
    ShardUsage& usage_;
    SessionId next_id_{1};
    MessageNumber first_number_{1};
    SessionIndex index_;
    mqtt::PrefixIndex names_;
    Ids keeping_;
    Ids keeping_in_tenants_;
    Ids backlogged_;
    std::set<SessionId> sharing_;
    std::set<std::pair<Incarnation, SessionId>> held_;
    std::vector<SessionId> dirty_;
    uint64_t attached_ = 0;
    uint64_t durable_ = 0;
    uint64_t queue_slots_ = 0;
    bool prompt_ = false;
};

}  // namespace quorate::cluster
