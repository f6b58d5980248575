#include "cluster/worker/flow/history_budget.h"

#include <algorithm>
#include <functional>

namespace quorate::cluster {
namespace {

// An idle worker has a turn once a second.
constexpr std::chrono::milliseconds kHistoryReportAgeMax{2'000};
// Histories give way so far before the disk is full.
constexpr uint64_t kHistoryMarginUnits = 8;
constexpr uint64_t kHistoryMarginMin = uint64_t{1} << 20U;
constexpr uint64_t kHistoryMarginMax = uint64_t{256} << 20U;
// Between two steps: while the disk goes on filling, and otherwise.
constexpr std::chrono::milliseconds kUrgentStepAfter{3'000};
constexpr std::chrono::milliseconds kCalmStepAfter{15'000};

// The highest level such that what lies above it is at least `excess`.
uint64_t common_level(std::vector<uint64_t> sizes, uint64_t excess) {
    std::ranges::sort(sizes, std::greater<>());
    uint64_t sum = 0;
    for (std::size_t count = 1; count <= sizes.size(); ++count) {
        sum += sizes[count - 1];
        const uint64_t next = count < sizes.size() ? sizes[count] : 0;
        if (sum >= excess && (sum - excess) / count >= next) return (sum - excess) / count;
    }
    return 0;
}

}  // namespace

uint64_t HistoryBudget::excess_for_disk(const Report& report, uint64_t total) {
    const uint64_t margin =
        std::clamp(kHistoryMarginUnits * report.disk_unit, kHistoryMarginMin, kHistoryMarginMax);
    const uint64_t headroom = report.disk_headroom;
    if (headroom >= margin) {
        // It is kept for the time of a step, or each dip during a compaction would be a new one.
        if (ceiling_ && report.at - ceiling_->at >= kUrgentStepAfter) ceiling_.reset();
        return 0;
    }
    const uint64_t slack = margin / 4;
    const bool urgent = ceiling_ && (headroom == 0 || headroom + slack <= ceiling_->headroom);
    if (!ceiling_ || report.at - ceiling_->at >= (urgent ? kUrgentStepAfter : kCalmStepAfter))
        ceiling_ = Ceiling{total - std::min(total, margin + slack - headroom), headroom, report.at};
    return total - std::min(total, ceiling_->bytes);
}

uint64_t HistoryBudget::level(const Report& report, uint64_t total, uint64_t over_budget) {
    reports_[report.worker] = report;
    const uint64_t excess = std::max(over_budget, excess_for_disk(report, total));
    if (excess == 0) return UINT64_MAX;
    std::vector<uint64_t> sizes;
    uint64_t unreported = total;
    for (const Report& each : reports_) {
        if (report.at - each.at > kHistoryReportAgeMax) continue;
        for (const uint64_t bytes : each.histories) {
            sizes.push_back(bytes);
            unreported -= std::min(unreported, bytes);
        }
    }
    // As one history, it spares this worker's the most, until its own worker has reported.
    sizes.push_back(unreported);
    return common_level(std::move(sizes), excess);
}

}  // namespace quorate::cluster
