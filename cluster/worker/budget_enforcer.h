// Brings the queues and histories of one worker's replicas back within the node's budgets (G11).
//
// It changes nothing itself: it proposes TrimHistory, TrimQueue, Evict and CapQueue to each shard's
// leader, wherever that is, so the node with the smallest budget decides and all replicas stay
// equal. It counts and cuts only replicas that have just proved to be current; see ReplicaProbe.
// Below Feature::FlowControl it only logs what it would do.
//
// Thread: the worker's. Owner: the Cluster. Errors: none. Bounded: a turn looks at 1,024 sessions,
// and a shard has about as many commands unanswered.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "cluster/worker/flow/queue_budgets.h"
#include "proto/base/limit_log.h"

namespace quorate::cluster {

class ShardRunner;
class WorkerServices;

class BudgetEnforcer {
  public:
    BudgetEnforcer(WorkerServices& services, QueueBudgets& budgets, const Log& log)
        : services_(services), budgets_(budgets), log_(log) {}

    // The runner outlives this object's use.
    void add_shard(ShardRunner& shard) { shards_.push_back(&shard); }
    // False: enforce() would do nothing. Cheap.
    [[nodiscard]] bool has_work() const {
        const TrimRounds& rounds = budgets_.rounds();
        return may_have_caps_ || walk_ || rounds.step() != step_ || rounds.has_work();
    }
    // Who needs another turn.
    enum class Wake : uint8_t { Nobody, ThisWorker, AllWorkers };
    // Before WorkerRouter::end_turn().
    [[nodiscard]] Wake enforce(std::chrono::milliseconds now);

  private:
    using Phase = TrimRounds::Phase;
    using Basis = TrimRounds::Basis;
    using CapKey = std::tuple<GroupId, SessionId, std::string>;

    // Over the holdings of all shards. In the phase Idle it lifts caps.
    struct Walk {
        Phase phase = Phase::Idle;
        std::size_t shard = 0;
        HoldingCursor cursor{};
        uint64_t used = UINT64_MAX;  // by that shard: the least that was seen
        uint64_t surplus = 0;        // freed beyond the plan, since messages are dropped whole
        uint64_t cuts = 0;           // commands that were sent, or withheld in a trial
        std::set<CapKey> capped{};   // the next capped_by_total_
    };

    [[nodiscard]] Wake look_for_work();
    void begin_walk(Phase phase);
    void send_probes();
    // False: some are still awaited.
    [[nodiscard]] bool probes_settled();
    // Whether the walk looks at this replica.
    [[nodiscard]] bool covers(const Walk& walk, ShardRunner& shard) const;
    // Returns the steps that it has taken.
    std::size_t advance(Walk& walk, ShardRunner& shard, std::size_t steps_max);
    std::size_t cut_all(Walk& walk, const ShardRunner& shard, std::span<const Holding> holdings);
    // True: the queue is capped.
    bool cut(const ShardRunner& shard, const Holding& holding, uint64_t keep, QueueBudget budget);
    // A command that drops, evicts or caps; a trial withholds it. Requires: a walk.
    void send_cut(const ShardRunner& shard, const CommandBody& body);
    void send(const ShardRunner& shard, const CommandBody& body);

    WorkerServices& services_;
    QueueBudgets& budgets_;
    LimitLog log_;
    std::vector<ShardRunner*> shards_;
    std::optional<Walk> walk_;
    uint64_t step_ = 0;  // of TrimRounds, the last that it has begun
    // Only who has set such a cap lifts it, since nodes differ in their sums.
    std::set<CapKey> capped_by_total_;
    std::chrono::milliseconds now_{0};
    std::chrono::milliseconds next_look_{0};
    std::optional<std::chrono::milliseconds> relaxed_since_;  // the budgets have room again
    bool may_have_caps_ = true;  // also from before this start, whose budgets may be larger
};

}  // namespace quorate::cluster
