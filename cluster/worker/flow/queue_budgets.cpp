#include "cluster/worker/flow/queue_budgets.h"

#include <algorithm>

#include "cluster/mutants.h"

namespace quorate::cluster {
namespace {

// An idle worker has a turn once a second.
constexpr std::chrono::milliseconds kCensusAgeMax{2'000};
// A plan frees this part of the budget too, so that not every new message needs a trim.
constexpr uint64_t kSlackParts = 20;

}  // namespace

void QueueBudgets::change(const QueueUsage& before, const QueueUsage& now) {
    // Unsigned differences wrap there and back.
    // needed() is one counter, or another thread could see a history's growth as that of queues.
    const uint64_t spare = now.history_spare - before.history_spare;
    disk_.fetch_add(now.disk - before.disk - spare, kRelaxed);
    history_spare_.fetch_add(spare, kRelaxed);
    index_.fetch_add(now.index - before.index, kRelaxed);
    connected_disk_.fetch_add(now.connected_disk - before.connected_disk, kRelaxed);
    connected_index_.fetch_add(now.connected_index - before.connected_index, kRelaxed);
    spread_disk_.fetch_add(now.spread_disk - before.spread_disk, kRelaxed);
    spread_index_.fetch_add(now.spread_index - before.spread_index, kRelaxed);
    cache_.fetch_add(now.cache - before.cache, kRelaxed);
}

uint64_t QueueBudgets::used(QueueBudget budget) const {
    if (budget == QueueBudget::Index) return index_.load(kRelaxed);
    return disk_.load(kRelaxed) + history_spare();
}

uint64_t QueueBudgets::needed(QueueBudget budget) const {
    if (mutated(RuleMutant::HistoryAfterQueues)) return used(budget);
    return (budget == QueueBudget::Disk ? disk_ : index_).load(kRelaxed);
}

std::optional<QueueBudget> QueueBudgets::exceeded() const {
    if (index_.load(kRelaxed) > limits_.index) return QueueBudget::Index;
    if (needed(QueueBudget::Disk) > limits_.disk) return QueueBudget::Disk;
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

std::optional<TrimPlan> QueueBudgets::plan(std::size_t worker, QueueBudget budget,
                                           const QueueCensus& census,
                                           std::chrono::milliseconds now) {
    const std::lock_guard lock(mutex_);
    reports_[worker] = {census, budget, now};
    QueueCensus all;
    for (const Report& report : reports_) {
        if (!report.at || now - *report.at > kCensusAgeMax || report.budget != budget)
            return std::nullopt;
        all.add(report.census);
    }
    const uint64_t limit = budget == QueueBudget::Disk ? limits_.disk : limits_.index;
    const uint64_t in_use = needed(budget);
    const uint64_t total = all.total();
    // Outboxes and wills count too. If they fill the budget, emptying the queues would not help.
    if (in_use <= limit || total <= limit / 4) return std::nullopt;
    // Queues that share bodies each count all of them, so the excess is taken as a fraction.
    const uint64_t goal = limit - limit / kSlackParts;
    const double kept = static_cast<double>(goal) / static_cast<double>(in_use);
    return all.plan(total - static_cast<uint64_t>(static_cast<double>(total) * kept));
}

uint64_t QueueBudgets::history_level(const HistoryBudget::Report& report) {
    const std::lock_guard lock(mutex_);
    const uint64_t in_use = used(QueueBudget::Disk);
    const uint64_t goal = limits_.disk - limits_.disk / kSlackParts;
    return histories_.level(report, history_spare(), in_use > limits_.disk ? in_use - goal : 0);
}

}  // namespace quorate::cluster
