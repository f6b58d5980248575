#include "storage/disk_plan.h"

#include <algorithm>

namespace quorate::storage {

DiskPlan plan_disk(uint64_t volume, uint64_t log_buffer, uint64_t state_buffer) {
    constexpr uint64_t kMebibyte = uint64_t{1} << 20U;
    constexpr uint64_t kAssumedVolume = uint64_t{1} << 40U;
    DiskPlan plan;
    plan.volume = volume != 0 ? volume : kAssumedVolume;
    const uint64_t share = std::max(plan.volume / 64, kMebibyte / 4);
    plan.unit = std::min(share, 64 * kMebibyte);
    plan.margin = std::min(share, 16 * kMebibyte);
    plan.log_buffer = std::min(log_buffer, share);
    plan.state_buffer = std::min(state_buffer, share);
    // A compaction writes a dozen files before it removes any.
    plan.table_file = std::min(share / 2, 64 * kMebibyte);
    plan.reserve = 3 * (plan.log_buffer + plan.state_buffer) + 2 * plan.margin;
    plan.flush_log_max = 4 * share;
    plan.held_log_max = 8 * share;
    return plan;
}

}  // namespace quorate::storage
