#include "cluster/worker/flow/queue_budgets.h"

#include <algorithm>

namespace quorate::cluster {

void QueueBudgets::change(const QueueUsage& before, const QueueUsage& now) {
    // A decrease wraps around as an unsigned difference, and the addition wraps it back.
    disk_.fetch_add(now.disk - before.disk, kRelaxed);
    history_spare_.fetch_add(now.history_spare - before.history_spare, kRelaxed);
    if (now.metered != before.metered) metered_.fetch_add(1, kRelaxed);
    index_.fetch_add(now.index - before.index, kRelaxed);
    connected_disk_.fetch_add(now.connected_disk - before.connected_disk, kRelaxed);
    connected_index_.fetch_add(now.connected_index - before.connected_index, kRelaxed);
    spread_disk_.fetch_add(now.spread_disk - before.spread_disk, kRelaxed);
    spread_index_.fetch_add(now.spread_index - before.spread_index, kRelaxed);
    cache_.fetch_add(now.cache - before.cache, kRelaxed);
    if (now.delayed_disk == before.delayed_disk && now.delayed == before.delayed) return;
    delayed_.fetch_add(now.delayed - before.delayed, kRelaxed);
    delayed_disk_.fetch_add(now.delayed_disk - before.delayed_disk, kRelaxed);
}

bool QueueBudgets::takes_delayed(uint64_t bytes, uint64_t own_messages, uint64_t own_bytes) const {
    const auto fits = [](uint64_t used, uint64_t own, uint64_t pool) {
        return used <= (own > pool / 16 ? pool - pool / 4 : pool);
    };
    return fits(delayed_.load(kRelaxed) + 1, own_messages, delayed_max()) &&
           fits(delayed_disk_.load(kRelaxed) + bytes, own_bytes, limits_.disk / 2);
}

uint64_t QueueBudgets::delayed_max() const {
    return std::min(limits_.delayed, limits_.index / 2 / QueueUsage::kDelayedIndexBytes);
}

double QueueBudgets::delayed_fill() const {
    const auto share = [](uint64_t used, uint64_t pool) {
        return static_cast<double>(used) / static_cast<double>(std::max<uint64_t>(pool, 1));
    };
    return std::max(share(delayed_.load(kRelaxed), delayed_max()),
                    share(delayed_disk_.load(kRelaxed), limits_.disk / 2));
}

std::chrono::nanoseconds QueueBudgets::pace_delayed(uint32_t messages,
                                                    std::chrono::nanoseconds now) {
    const auto cost =
        std::chrono::nanoseconds(std::chrono::seconds(messages)) / limits_.delayed_rate;
    auto paid_at = delayed_paid_at_.load(kRelaxed);
    while (
        !delayed_paid_at_.compare_exchange_weak(paid_at, std::max(paid_at, now) + cost, kRelaxed)) {
    }
    return std::max(paid_at, now) + cost - now;
}

uint64_t QueueBudgets::used(QueueBudget budget) const {
    return (budget == QueueBudget::Disk ? disk_ : index_).load(kRelaxed);
}

std::optional<QueueBudget> QueueBudgets::exceeded() const {
    if (index_.load(kRelaxed) > limits_.index) return QueueBudget::Index;
    if (disk_.load(kRelaxed) > limits_.disk) return QueueBudget::Disk;
    return std::nullopt;
}

std::optional<QueueBudget> QueueBudgets::pressure() const {
    if (connected_index_.load(kRelaxed) >= limits_.index / 2) return QueueBudget::Index;
    if (connected_disk_.load(kRelaxed) >= limits_.disk / 2) return QueueBudget::Disk;
    return std::nullopt;
}

std::optional<QueueBudget> QueueBudgets::spread_pressure() const {
    if (spread_index_.load(kRelaxed) >= limits_.index / 2) return QueueBudget::Index;
    if (spread_disk_.load(kRelaxed) >= limits_.disk / 2) return QueueBudget::Disk;
    return std::nullopt;
}

}  // namespace quorate::cluster
