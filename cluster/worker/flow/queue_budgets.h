// What the queues of all replicas on this node use, against the node's budgets (G11).
//
// Thread: any. Owner: the Cluster; it outlives the shards. Errors: none.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <vector>

#include "cluster/shard/shard_state.h"
#include "cluster/worker/flow/history_budget.h"
#include "cluster/worker/flow/trim_plan.h"

namespace quorate::cluster {

struct QueueBudgetLimits {
    uint64_t disk = UINT64_MAX;
    uint64_t index = UINT64_MAX;
    uint64_t cache = uint64_t{64} << 20U;  // of the tail caches
    uint64_t group_memory = UINT64_MAX;    // of shared groups' messages that are not committed
};

class QueueBudgets {
  public:
    QueueBudgets(const QueueBudgetLimits& limits, std::size_t workers)
        : limits_(limits), reports_(workers), histories_(workers) {}

    // One shard used `before` and uses `now`.
    void change(const QueueUsage& before, const QueueUsage& now);

    [[nodiscard]] const QueueBudgetLimits& limits() const { return limits_; }
    [[nodiscard]] uint64_t used(QueueBudget budget) const;
    // The same without what histories would give up. Queues are trimmed only for this.
    [[nodiscard]] uint64_t needed(QueueBudget budget) const;
    [[nodiscard]] uint64_t history_spare() const { return history_spare_.load(kRelaxed); }
    // By needed().
    [[nodiscard]] std::optional<QueueBudget> exceeded() const;
    // The budget of which connected queues use half or more: they pace then.
    [[nodiscard]] std::optional<QueueBudget> pressure() const;
    // The same for spread groups, whose parts are each small against a budget.
    [[nodiscard]] std::optional<QueueBudget> spread_pressure() const;
    [[nodiscard]] bool caches_full() const { return cache_.load(kRelaxed) > limits_.cache; }
    void change_group_memory(uint64_t before, uint64_t now) {
        group_memory_.fetch_add(now - before, kRelaxed);
    }
    [[nodiscard]] bool group_memory_full() const {
        return group_memory_.load(kRelaxed) > limits_.group_memory;
    }

    // Takes a worker's census of its own queues and answers the plan for all of them. Nothing until
    // every worker has reported recently: the largest queues may be another worker's.
    [[nodiscard]] std::optional<TrimPlan> plan(std::size_t worker, QueueBudget budget,
                                               const QueueCensus& census,
                                               std::chrono::milliseconds now);
    // The spare bytes that each history may keep; UINT64_MAX: all.
    [[nodiscard]] uint64_t history_level(const HistoryBudget::Report& report);

  private:
    static constexpr std::memory_order kRelaxed = std::memory_order_relaxed;

    struct Report {
        QueueCensus census;
        QueueBudget budget = QueueBudget::Disk;
        std::optional<std::chrono::milliseconds> at;
    };

    const QueueBudgetLimits limits_;
    std::atomic<uint64_t> disk_{0};  // without history_spare_
    std::atomic<uint64_t> index_{0};
    std::atomic<uint64_t> connected_disk_{0};
    std::atomic<uint64_t> connected_index_{0};
    std::atomic<uint64_t> spread_disk_{0};
    std::atomic<uint64_t> spread_index_{0};
    std::atomic<uint64_t> history_spare_{0};
    std::atomic<uint64_t> cache_{0};
    std::atomic<uint64_t> group_memory_{0};
    std::mutex mutex_;
    std::vector<Report> reports_;  // by worker; guarded by mutex_
    HistoryBudget histories_;      // guarded by mutex_
};

}  // namespace quorate::cluster
