// Lets a `reject` queue hold back the SQL rules that fill it. A shard's leader plays both parts: it
// sends HoldRule for its queues, and obeys HoldRule for its rules.
//
// Nothing is stored: after a change of leader the rule's next outputs renew the hold.
//
// Thread: the shard's worker. Owner: the shard's runner, which calls tick() while active().
// Errors: none. Memory: one entry for each such pair of a queue and a rule. Spec: R-15.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "cluster/shard/shard_state.h"

namespace quorate::cluster {

class WorkerServices;

class RuleHolds {
  public:
    RuleHolds(ShardId shard, WorkerServices& services) : shard_(shard), services_(services) {}

    void applied(const Actions& actions, ClusterTime now);
    void tick(const ShardState& state, ClusterTime now);
    [[nodiscard]] bool active() const { return !sent_at_.empty() || !held_at_.empty(); }
    void clear() {
        sent_at_.clear();
        held_at_.clear();
    }
    // Returns whether the command is a new Forward of a rule that is held.
    [[nodiscard]] bool refuses(const ShardState& state, const Command& command) const;

  private:
    void send(const CrowdedQueue& queue, bool release);

    ShardId shard_;
    WorkerServices& services_;
    std::map<CrowdedQueue, ClusterTime> sent_at_;
    std::map<std::pair<uint64_t, uint64_t>, ClusterTime> held_at_;  // keyed by publisher and queue
};

}  // namespace quorate::cluster
