// Which member of a shared group gets a message: the leader's side, held in memory only.
//
// It knows the members, which of the durable ones are connected, and how many messages more each
// takes: a connection has credit, and a session has room. A session takes QoS 1 and 2 only while it
// is connected and has room, so that the backlog stays in the group (G11). Connected members come
// first. What a member was given is none of its business. A new leader starts an empty one.
//
// Thread: the shard's worker. Owner: the router, one for each group led here.
// Errors: none; pick() answers nothing when no member has credit.
// Spec: MQTT 5 §4.8.2 [MQTT-4.8.2-3]; rules R-9 and "Shared groups".
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "cluster/sessions/denials.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/group_parts.h"
#include "proto/base/environment.h"

namespace quorate::cluster {

enum class SharedStrategy : uint8_t { RoundRobin, Random, HashClientId, HashTopic, Sticky };

// What strategies look at.
struct SharedMessage {
    uint64_t publisher = 0;   // hash of the publisher's client id
    uint64_t topic_hash = 0;  // hash64 of the topic
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
    uint64_t now_ms = 0;
    uint64_t bytes = 0;
    std::optional<ShardId> part{};  // of a spread group: its members are preferred
    Denials denials{};
    mqtt::TenantKey tenant = mqtt::TenantKey::None;  // Members without its grant are passed over.
};

// What a hash strategy keeps together; nothing for the others.
[[nodiscard]] inline std::optional<uint64_t> hash_of(SharedStrategy strategy,
                                                     const SharedMessage& message) {
    if (strategy == SharedStrategy::HashClientId) return message.publisher;
    if (strategy == SharedStrategy::HashTopic) return message.topic_hash;
    return std::nullopt;
}

class SharedDispatcher {
  public:
    // `seed` from replicated state (the group's number), so that a run can be repeated.
    SharedDispatcher(SharedStrategy strategy, uint64_t seed) : strategy_(strategy), random_(seed) {}

    // Members as the group has them now, in its order; credit of those that stay is kept.
    void set_members(std::span<const GroupMember> members);
    // The credit of each connection is its window less its open messages. `under_way` counts those
    // of a new member; `unknown` is the window of one that has told none or acknowledges nothing.
    void apply_windows(uint32_t unknown,
                       const std::function<uint32_t(const Destination&)>& under_way);
    // An earlier leader has picked a message for this member.
    void use_credit(const Destination& member);
    // A connection gets this much beyond what it has acknowledged, and again after a pause. A full
    // window of large messages at once would overrun its loop.
    static constexpr uint64_t kBurstBytes = uint64_t{4} << 20U;
    static constexpr uint64_t kBurstPause_ms = 1'000;
    // A new member counts as connected, since it takes a connection to subscribe.
    void set_connected(const Destination& member, bool connected);
    void all_durable_away();
    // The members that have been away for `delay_ms` while another is connected, each once per
    // absence. An absence counts from the first call after it began.
    [[nodiscard]] std::vector<Destination> take_overdue(uint64_t now_ms, uint64_t delay_ms);
    // Whether take_overdue() has to be called again.
    [[nodiscard]] bool watches_absences() const { return next_look_ms_.has_value(); }
    // Of a durable member. What is picked for it uses room until unpick().
    void set_room(const Destination& member, uint32_t room, uint64_t now_ms);
    // False when a later leader of the member's shard has spoken.
    [[nodiscard]] bool hears(const Destination& member, Term term);
    [[nodiscard]] bool any_connected() const;
    [[nodiscard]] std::size_t connected() const;
    // Whether pick() could find a member for a message of QoS 1.
    [[nodiscard]] bool any_takes(Denials except = {}, mqtt::TenantKey tenant = {}) const;
    // Whether each member is listed, or lacks the tenant's grant.
    [[nodiscard]] bool all_in(Denials denials, bool only_connected = false,
                              mqtt::TenantKey tenant = {}) const;
    // Whether some member lacks the tenant's grant.
    [[nodiscard]] bool any_barred(mqtt::TenantKey tenant) const;
    // Whether some member has been given the tenant's grant by a rule.
    [[nodiscard]] bool any_granted(mqtt::TenantKey tenant) const;
    // Whether the group keeps the order of one publisher, topic and QoS (G15).
    [[nodiscard]] bool ordered() const { return members_.size() == 1 || hash_of(strategy_, {}); }
    // Messages that absent members hold, as their shards last said.
    void set_stranded(const Destination& member, uint32_t messages);
    [[nodiscard]] uint64_t stranded() const;
    // How long pick() waits for a preferred member that makes no progress.
    static constexpr uint64_t kPatience_ms = 2'000;
    [[nodiscard]] std::optional<mqtt::QoS> granted(const Destination& member) const;

    // Picks a member and uses one of its credits. Hash strategies and sticky prefer a member. They
    // are chosen to keep messages together, so they wait for it as long as it makes progress.
    [[nodiscard]] std::optional<GroupMember> pick(const SharedMessage& message);
    // Gives a credit back: the pick came to nothing.
    void unpick(const Destination& member, uint64_t bytes = 0);

    [[nodiscard]] std::size_t members() const { return members_.size(); }
    [[nodiscard]] SharedStrategy strategy() const { return strategy_; }

    // Of a spread group.
    // After set_members(). Returns the parts that these members make.
    GroupParts assign_parts(ShardId home, const ShardLayout& layout);
    struct PartStatus {
        bool any = false;
        bool any_connected = false;
        bool any_takes = false;
    };
    [[nodiscard]] PartStatus status_of(ShardId part) const;
    // Members of busy parts get a message only if no other connected member takes it.
    void set_busy(const std::function<bool(ShardId)>& busy);
    // How many messages the members of the other parts take now.
    [[nodiscard]] uint64_t idle_room() const;

  private:
    struct Member {
        GroupMember member;
        int64_t credit = 0;   // negative after its window has shrunk
        uint32_t window = 0;  // of a connection
        uint64_t burst_bytes = 0;
        bool connected = true;
        uint32_t room = 1;        // as its shard last said; the first message makes it say
        uint32_t in_transit = 0;  // picked, and not yet in its queue
        uint64_t progress_at_ms = 0;
        Term term{};
        std::optional<ShardId> part{};
        bool busy = false;
        bool recalled = false;
        std::optional<uint64_t> away_since_ms{};
        std::optional<uint64_t> awaited_since_ms{};  // by a message that prefers it
        uint64_t id = 0;                             // in Denials
        uint32_t stranded = 0;
    };
    // How well a member can take a message, best first.
    enum class Rank : uint8_t { Connected, Busy, Away };
    [[nodiscard]] static Rank rank(const Member& member);
    [[nodiscard]] static bool takes(const Member& member, const SharedMessage& message);
    [[nodiscard]] Member* find(const Destination& member);
    // The first of the best rank with credit from `start` on, going round.
    [[nodiscard]] std::optional<std::size_t> from(std::size_t start,
                                                  const SharedMessage& message) const;
    [[nodiscard]] std::size_t preferred(const SharedMessage& message);
    // Nothing: the message's part has no member here.
    [[nodiscard]] std::optional<std::size_t> preferred_in_part(const SharedMessage& message);

    SharedStrategy strategy_;
    Random random_;
    std::vector<Member> members_;
    mqtt::TenantGrant granted_;  // to any of them
    bool any_limited_ = false;   // Some member lacks the grant for some tenant.
    mutable std::size_t last_found_ = 0;
    std::optional<uint64_t> next_look_ms_;  // for take_overdue()
    std::size_t next_ = 0;                  // of round robin
    uint64_t part_turn_ = 0;                // the same among the members of a part
    std::optional<Destination> favoured_;   // of sticky
};

}  // namespace quorate::cluster
