// Sums what the queues of all replicas on this node use, and compares it with the budgets (G11).
//
// Thread: any. Owner: the Cluster; it outlives the shards. Errors: none.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "cluster/shard/shard_state.h"
#include "cluster/worker/flow/trim_rounds.h"
#include "proto/base/memory_pool.h"

namespace quorate::cluster {

struct QueueBudgetLimits {
    uint64_t disk = UINT64_MAX;
    uint64_t index = UINT64_MAX;
    uint64_t cache = uint64_t{64} << 20U;  // bytes of the tail caches
    uint64_t group_memory = UINT64_MAX;    // bytes of shared groups' uncommitted messages
    uint64_t qos0 = UINT64_MAX;            // bytes for KeptQos0, and as many for PromotionBudget
    uint64_t delayed = UINT64_MAX;         // number of delayed messages
    uint32_t delayed_rate = 10'000;        // delayed messages that may leave per second
};

class QueueBudgets {
  public:
    QueueBudgets(const QueueBudgetLimits& limits, std::size_t workers)
        : limits_(limits), rounds_(*this, workers) {}

    // Records that the use of one shard has changed from `before` to `now`.
    void change(const QueueUsage& before, const QueueUsage& now);

    [[nodiscard]] const QueueBudgetLimits& limits() const { return limits_; }
    [[nodiscard]] uint64_t used(QueueBudget budget) const;
    // Returns a counter that changes whenever a queue that is subject to a total grows.
    [[nodiscard]] uint64_t metered() const { return metered_.load(kRelaxed); }
    [[nodiscard]] uint64_t history_spare() const { return history_spare_.load(kRelaxed); }
    [[nodiscard]] std::optional<QueueBudget> exceeded() const;
    // Returns a budget that connected sessions use half or more of. Their growing queues then pace.
    [[nodiscard]] std::optional<QueueBudget> pressure() const;
    // Does the same for spread groups, whose parts are each small compared with a budget.
    [[nodiscard]] std::optional<QueueBudget> spread_pressure() const;
    [[nodiscard]] bool caches_full() const { return cache_.load(kRelaxed) > limits_.cache; }
    void change_group_memory(uint64_t before, uint64_t now) {
        group_memory_.fetch_add(now - before, kRelaxed);
    }
    [[nodiscard]] bool group_memory_full() const {
        return group_memory_.load(kRelaxed) > limits_.group_memory;
    }

    // Returns whether another delayed message fits. None is ever trimmed, so together they get only
    // half of each budget. The last quarter of that pool is kept for accounts that have less than a
    // sixteenth of it, by the estimate in `own_messages` and `own_bytes`.
    [[nodiscard]] bool takes_delayed(uint64_t bytes, uint64_t own_messages,
                                     uint64_t own_bytes) const;
    // Returns the used share of that pool, by number or by size, whichever is higher.
    [[nodiscard]] double delayed_fill() const;
    // Charges delayed messages that leave now to the node's rate, and returns how long their shard
    // has to wait before it releases more. A shard with few therefore never waits behind many.
    [[nodiscard]] std::chrono::nanoseconds pace_delayed(uint32_t messages,
                                                        std::chrono::nanoseconds now);

    [[nodiscard]] TrimRounds& rounds() { return rounds_; }
    [[nodiscard]] MemoryPool& kept_qos0() { return kept_qos0_; }
    [[nodiscard]] MemoryPool& promotions() { return promotions_; }

  private:
    static constexpr std::memory_order kRelaxed = std::memory_order_relaxed;

    [[nodiscard]] uint64_t delayed_max() const;

    const QueueBudgetLimits limits_;
    std::atomic<uint64_t> disk_{0};
    std::atomic<uint64_t> index_{0};
    std::atomic<uint64_t> connected_disk_{0};
    std::atomic<uint64_t> connected_index_{0};
    std::atomic<uint64_t> spread_disk_{0};
    std::atomic<uint64_t> spread_index_{0};
    std::atomic<uint64_t> history_spare_{0};
    std::atomic<uint64_t> cache_{0};
    std::atomic<uint64_t> group_memory_{0};
    std::atomic<uint64_t> metered_{0};
    std::atomic<uint64_t> delayed_{0};
    std::atomic<uint64_t> delayed_disk_{0};
    std::atomic<std::chrono::nanoseconds> delayed_paid_at_{};
    MemoryPool kept_qos0_{limits_.qos0};
    MemoryPool promotions_{limits_.qos0};
    TrimRounds rounds_;
};

}  // namespace quorate::cluster
