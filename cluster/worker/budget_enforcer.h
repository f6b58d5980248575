// Brings the queues and histories of one worker's replicas back within the node's budgets (G11).
//
// It changes nothing itself: it proposes TrimHistory, TrimQueue, Evict and CapQueue to each shard's
// leader, wherever that is, so the node with the smallest budget decides and all replicas stay
// equal. Below Feature::FlowControl it only logs what it would do.
//
// Thread: the worker's. Owner: the Cluster. Errors: none. Bounded: no queue is cut while earlier
// commands to its shard are unanswered, and no history while 256 are.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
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
    void add_shard(const ShardRunner& shard) { shards_.push_back(&shard); }
    // False: enforce() would do nothing. Cheap.
    [[nodiscard]] bool has_work() const {
        return may_have_caps_ || budgets_.exceeded().has_value() || budgets_.history_spare() > 0;
    }
    // Before WorkerRouter::end_turn().
    void enforce(std::chrono::milliseconds now);

  private:
    struct Queue {
        QueueCost cost;
        uint64_t messages = 0;
        const QueueStatus* session = nullptr;  // null: of a shared group, or dead letters
        std::string_view group;
        uint32_t group_cap = 0;
        SessionId dead_letters_of{};
        std::optional<OfflineQueue> spread{};  // of the home or a part of a spread group
    };

    static void for_each_queue(const ShardState& state, QueueBudget budget,
                               const std::function<void(const Queue&)>& visit);
    void trim_histories();
    void lift_caps();
    // Answers how many commands it has sent.
    uint64_t cut(const ShardRunner& shard, const Queue& queue, uint64_t keep, QueueBudget budget);

    WorkerServices& services_;
    QueueBudgets& budgets_;
    LimitLog log_;
    std::vector<const ShardRunner*> shards_;
    std::chrono::milliseconds now_{0};
    std::chrono::milliseconds next_round_{0};
    std::chrono::milliseconds next_history_round_{0};
    std::optional<std::chrono::milliseconds> relaxed_since_;  // the budgets have room again
    bool may_have_caps_ = true;  // also from before this start, whose budgets may be larger
};

}  // namespace quorate::cluster
