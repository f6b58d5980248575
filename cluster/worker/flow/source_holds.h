// Lets a full queue hold back the sources that acknowledge a message before it reaches the queue:
// QoS 2 from durable sessions, SQL rules, commands with a receipt, and delayed messages. A shard's
// leader plays both parts: it sends HoldRule for its queues, and obeys HoldRule for its sources.
//
// Nothing is stored: after a change of leader the next message that arrives renews the hold.
//
// Thread: the shard's worker. Owner: the shard's runner, which calls tick() while active().
// Errors: none. Memory: one entry for each pair of a full queue and a shard. Spec: R-21.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "cluster/shard/shard_state.h"

namespace quorate::cluster {

class WorkerServices;

class SourceHolds {
  public:
    // Returns whether that full group drops its oldest message, because its members are away.
    using Drops = std::function<bool(std::string_view group)>;

    SourceHolds(ShardId shard, WorkerServices& services) : shard_(shard), services_(services) {}

    void applied(const Actions& actions, ClusterTime now);
    void tick(const ShardState& state, ClusterTime now, const Drops& drops);
    [[nodiscard]] bool active() const { return !sent_at_.empty() || !held_at_.empty(); }
    void clear() {
        sent_at_.clear();
        held_at_.clear();
        freed_readers_.clear();
    }

    // Sends or releases a hold in the name of a queue. Its caller has to renew it.
    void send(const CrowdedQueue& queue, bool release);

    // Returns whether any hold applies in this shard.
    [[nodiscard]] bool any() const { return !held_at_.empty(); }
    [[nodiscard]] bool has(const TopicHold& hold) const;
    [[nodiscard]] bool covers(const TopicHold& hold, const mqtt::MessageView& message) const;
    // Returns a hold that covers the message, or null. It lives until the next change.
    [[nodiscard]] const TopicHold* covering(const mqtt::MessageView& message) const;
    // Returns whether the rule with this session has to wait with these flat outputs.
    [[nodiscard]] bool holds_rule(const ShardState& state, SessionId session,
                                  std::span<const std::string_view> outputs) const;
    [[nodiscard]] bool stops_reader(std::string_view group) const;
    // Returns and forgets the groups whose workers may read again.
    [[nodiscard]] std::vector<std::string> take_freed_readers() {
        return std::exchange(freed_readers_, {});
    }

    struct Refusal {
        // Empty for a rule, which only waits and tries again.
        std::optional<RefusalReason> reason;
        std::string topics;  // for the log
    };
    // Returns why the command has to be refused, if it is new and would add to a full queue.
    [[nodiscard]] std::optional<Refusal> refusal(const ShardState& state,
                                                 const Command& command) const;

  private:
    struct Held {
        std::optional<TopicHold> topics;
        uint64_t publisher = 0;
        uint64_t queue = 0;
        auto operator<=>(const Held&) const = default;
    };

    [[nodiscard]] const TopicHold* covering(std::string_view flat, bool of_account) const;
    void note_end(const Held& held);

    ShardId shard_;
    WorkerServices& services_;
    std::map<CrowdedQueue, ClusterTime> sent_at_;
    std::map<Held, ClusterTime> held_at_;
    std::vector<std::string> freed_readers_;
};

}  // namespace quorate::cluster
