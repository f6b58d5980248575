// Brings the queues and histories of one worker's replicas back within the node's budgets (G11).
//
// It changes no state itself. It proposes *cuts* (TrimHistory, TrimQueue, Evict and CapQueue) to
// each shard's leader, wherever that is, so the node with the smallest budget decides and all
// replicas stay equal. It counts and cuts only replicas that have just proved to be current; see
// ReplicaProbe.
//
// Thread: the worker's. Owner: the Cluster. Errors: none. Bounded: one iteration visits 1,024
// sessions, and a shard has about as many commands unanswered.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "cluster/worker/flow/queue_budgets.h"

namespace quorate::cluster {

class ShardRunner;
class WorkerServices;

class BudgetEnforcer {
  public:
    BudgetEnforcer(WorkerServices& services, QueueBudgets& budgets)
        : services_(services), budgets_(budgets) {}

    // Requires: the runner stays alive while this object is used.
    void add_shard(ShardRunner& shard) { shards_.push_back(&shard); }
    // Returns false if enforce() would do nothing. The check is cheap.
    [[nodiscard]] bool has_work() const {
        const TrimRounds& rounds = budgets_.rounds();
        return may_have_caps_ || walk_ || rounds.step() != step_ || rounds.has_work();
    }
    // Says which workers need another iteration for the work to continue.
    enum class Wake : uint8_t { Nobody, ThisWorker, AllWorkers };
    // Does the next piece of work. Call it before WorkerRouter::end_turn().
    [[nodiscard]] Wake enforce(std::chrono::milliseconds now);

  private:
    using Phase = TrimRounds::Phase;
    using Basis = TrimRounds::Basis;
    using CapKey = std::tuple<GroupId, SessionId, std::string>;

    // One pass over the holdings of this worker's shards. A walk in the phase Idle lifts caps.
    struct Walk {
        Phase phase = Phase::Idle;
        std::size_t shard = 0;
        HoldingCursor cursor{};
        uint64_t used = UINT64_MAX;  // the lowest use that was seen while that shard was walked
        uint64_t surplus = 0;        // bytes freed beyond the plan, as messages are dropped whole
        uint64_t cuts = 0;           // commands that were sent, or withheld in a trial
        std::set<CapKey> capped{};   // becomes capped_by_total_ after a round for totals
    };

    [[nodiscard]] Wake look_for_work();
    void begin_walk(Phase phase);
    void send_probes();
    // Returns false while a probe is still awaited.
    [[nodiscard]] bool probes_settled();
    // Returns whether the walk visits this replica.
    [[nodiscard]] bool covers(const Walk& walk, ShardRunner& shard) const;
    // Both return the number of steps that they have taken.
    std::size_t advance(Walk& walk, ShardRunner& shard, std::size_t steps_max);
    std::size_t cut_all(Walk& walk, const ShardRunner& shard, std::span<const Holding> holdings);
    // Reduces a holding to `keep` messages, as its policy allows. Returns true if it is capped.
    bool cut(const ShardRunner& shard, const Holding& holding, uint64_t keep, QueueBudget budget);
    // Sends a cut, or only notes it if the round is a trial. Requires: a walk is under way.
    void send_cut(const ShardRunner& shard, const CommandBody& body);
    void send(const ShardRunner& shard, const CommandBody& body);

    WorkerServices& services_;
    QueueBudgets& budgets_;
    std::vector<ShardRunner*> shards_;
    std::optional<Walk> walk_;
    uint64_t step_ = 0;  // the last TrimRounds::step() that this worker has begun
    // The queues that this worker has capped because of a total. Only the node that has set such a
    // cap lifts it, because nodes differ in their sums.
    std::set<CapKey> capped_by_total_;
    std::chrono::milliseconds now_{0};
    std::chrono::milliseconds next_look_{0};
    std::optional<std::chrono::milliseconds> relaxed_since_;  // since when budgets have room
    // Starts as true, because caps may remain from an earlier run with smaller budgets.
    bool may_have_caps_ = true;
};

}  // namespace quorate::cluster
