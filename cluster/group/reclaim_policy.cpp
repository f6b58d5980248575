#include "cluster/group/reclaim_policy.h"

#include <algorithm>
#include <utility>

#include "cluster/group/state_machine.h"

namespace quorate::cluster {
namespace {

// With less headroom than this many DiskPlan units, space is reclaimed before the disk is full.
constexpr uint64_t kNearUnits = 16;
// A group is compacted when it has lost 1/kShrunkParts of its peak message bytes.
constexpr uint64_t kShrunkParts = 16;
// Histories are compacted when they have deleted 1/kTrimmedParts of the state files' size.
constexpr uint64_t kTrimmedParts = 4;
constexpr std::chrono::seconds kShrinkEvery{3};
// For this long after a shrunk group's compaction starts, the log is compacted as soon as its
// truncations have been written.
constexpr std::chrono::seconds kEagerFor{5};
constexpr std::chrono::milliseconds kAfterGrowth{2500};
constexpr std::chrono::seconds kFollowUpFirst{5};
constexpr std::chrono::seconds kFollowUpLast{40};
constexpr std::chrono::seconds kRetryFirst{1};
constexpr std::chrono::seconds kRetryMax{300};

uint64_t sum_of(const std::vector<GroupSpace>& groups, uint64_t GroupSpace::*field) {
    uint64_t sum = 0;
    for (const GroupSpace& group : groups)
        sum += group.*field;
    return sum;
}

// Returns the largest limit per log with which all logs together fit into `total`.
uint64_t fair_log_bound(std::vector<GroupSpace> groups, uint64_t total) {
    std::ranges::sort(groups, {}, &GroupSpace::log_bytes);
    uint64_t left = groups.size();
    for (const GroupSpace& group : groups) {
        if (group.log_bytes > total / left) return total / left;
        total -= group.log_bytes;
        --left;
    }
    return UINT64_MAX;
}

}  // namespace

ReclaimWork ReclaimPolicy::decide(const SpaceReading& reading) {
    Pressure pressure = Pressure::None;
    if (reading.headroom < kNearUnits * plan_.unit) pressure = Pressure::Near;
    if (reading.headroom == 0) pressure = Pressure::Full;
    ReclaimWork work;
    plan_state(reading, pressure, work);
    if (!work.compact_state) follow_up(reading, work);
    if (!work.compact_state) plan_histories(reading, work);
    if (work.compact_state) tried_headroom_ = std::min(reading.headroom, plan_.volume);
    plan_log(reading, pressure, work);
    return work;
}

// Returns the groups that have shrunk enough to be compacted. A group that is still shrinking
// waits, unless the disk is full.
std::vector<GroupId> ReclaimPolicy::shrunk_groups(const SpaceReading& reading, Pressure pressure) {
    const bool full = pressure == Pressure::Full;
    std::vector<GroupId> shrunk;
    std::vector<GroupId> purged;
    uint64_t freed = 0;
    uint64_t freed_by_purges = 0;
    uint64_t grown = 0;
    for (const GroupSpace& group : reading.groups) {
        Level& level = levels_[group.id];
        level.peak = std::max(level.peak, group.stored_bytes);
        if (!reading.periodic) continue;
        const uint64_t before = std::exchange(level.last, group.stored_bytes);
        grown += group.stored_bytes - std::min(before, group.stored_bytes);
        const uint64_t lost = level.peak - group.stored_bytes;
        const bool falling = group.stored_bytes + plan_.margin / 16 < before;
        if (lost == 0 || (!full && (falling || lost < level.peak / kShrunkParts))) continue;
        shrunk.push_back(group.id);
        freed += lost;
        if (group.purged == level.purged) continue;
        purged.push_back(group.id);
        freed_by_purges += lost;
    }
    if (grown >= plan_.margin / 4) growing_until_ = reading.now + kAfterGrowth;
    // While queues grow fast, as in a broadcast, the disk is busy and RocksDB compacts anyway. So
    // only purged groups are compacted then, because an operator waits for their space.
    if (pressure == Pressure::None && reading.now < growing_until_ &&
        freed < kNearUnits * plan_.unit) {
        shrunk = std::move(purged);
        freed = freed_by_purges;
    }
    if (freed < plan_.margin / (full ? 16 : 4)) shrunk.clear();
    return shrunk;
}

// Trimmed queues and replaced values leave garbage although nothing shrinks.
bool ReclaimPolicy::state_has_garbage(const SpaceReading& reading, Pressure pressure) const {
    const uint64_t stored = sum_of(reading.groups, &GroupSpace::stored_bytes);
    const uint64_t churn = reading.state_churn_bytes - churn_seen_;
    // Data that was removed just before the last stop, or together with a lost replica, makes no
    // group shrink. So the files are compared with the stored bytes even when there is room.
    if (pressure == Pressure::None) {
        return (!compacted_all_ || churn >= reading.state_file_bytes / 2) &&
               reading.state_file_bytes >= 4 * stored + 4 * plan_.unit;
    }
    const uint64_t worthwhile = pressure == Pressure::Full
                                    ? std::max(plan_.margin / 2, reading.state_file_bytes / 32)
                                    : std::max(2 * plan_.unit, reading.state_file_bytes / 8);
    if (compacted_all_ && churn < worthwhile) return false;
    return reading.state_file_bytes >= stored + worthwhile;
}

void ReclaimPolicy::plan_state(const SpaceReading& reading, Pressure pressure, ReclaimWork& work) {
    std::vector<GroupId> shrunk = shrunk_groups(reading, pressure);
    if (reading.compacting_state) return;
    if (reading.now < next_shrink_) shrunk.clear();
    const bool failed = retry_delay_.count() != 0;
    // Earlier failures say nothing of a compaction that has less to write, or more room for it.
    const bool better =
        !shrunk.empty() || std::min(reading.headroom, plan_.volume) > tried_headroom_ + plan_.unit;
    if (failed && !better && reading.now < retry_at_) return;
    if (failed && better) retry_delay_ = std::chrono::nanoseconds(kRetryFirst) / 2;
    const bool all = state_has_garbage(reading, pressure) || (failed && last_groups_.empty());
    if (!all && !failed && shrunk.empty()) return;
    if (!shrunk.empty()) {
        next_shrink_ = reading.now + kShrinkEvery;
        eager_until_ = reading.now + kEagerFor;
    }
    if (failed) {
        for (const GroupId id : last_groups_) {
            if (std::ranges::count(shrunk, id) == 0) shrunk.push_back(id);
        }
    }
    for (const GroupSpace& group : reading.groups) {
        if (!all && std::ranges::count(shrunk, group.id) == 0) continue;
        levels_[group.id].peak = group.stored_bytes;
        levels_[group.id].purged = group.purged;
        levels_[group.id].trimmed = group.trimmed_bytes;
    }
    if (all) {
        churn_seen_ = reading.state_churn_bytes;
        compacted_all_ = true;
        shrunk.clear();
    }
    work.flush = true;
    work.compact_state = true;
    work.groups = shrunk;
    last_groups_ = std::move(shrunk);
    compacted_at_ = reading.now;
    follow_up_after_ = kFollowUpFirst;
}

// RocksDB prefers the files that overlap least with the next level. Those with the range deletions
// overlap most, so it would move new segments down and keep the deleted ones.
void ReclaimPolicy::plan_histories(const SpaceReading& reading, ReclaimWork& work) {
    if (reading.compacting_state || retry_delay_.count() != 0) return;
    std::vector<GroupId> trimmed;
    uint64_t garbage = 0;
    for (const GroupSpace& group : reading.groups) {
        Level& level = levels_[group.id];
        // The counter may restart when the group is loaded again.
        level.trimmed = std::min(level.trimmed, group.trimmed_bytes);
        if (group.trimmed_bytes == level.trimmed) continue;
        garbage += group.trimmed_bytes - level.trimmed;
        trimmed.push_back(group.id);
    }
    if (garbage < std::max(plan_.margin / 4, reading.state_file_bytes / kTrimmedParts)) return;
    for (const GroupSpace& group : reading.groups)
        levels_[group.id].trimmed = group.trimmed_bytes;
    work.flush = true;
    work.compact_state = true;
    work.groups = trimmed;
    last_groups_ = std::move(trimmed);
}

// A compaction can come too early: a follower holds the log back, or removals are not written yet.
// An idle node would keep that garbage for good, so the check is repeated after 5, 10, 20 and 40 s.
void ReclaimPolicy::follow_up(const SpaceReading& reading, ReclaimWork& work) {
    if (follow_up_after_.count() == 0 || !reading.periodic || reading.compacting_state) return;
    if (reading.now < std::max(compacted_at_ + follow_up_after_, growing_until_)) return;
    follow_up_after_ *= follow_up_after_ < kFollowUpLast ? 2 : 0;
    if (reading.log_file_bytes >= plan_.margin / 4) {
        work.flush = true;
        eager_until_ = reading.now + kEagerFor;
    }
    const uint64_t stored = sum_of(reading.groups, &GroupSpace::stored_bytes);
    if (retry_delay_.count() != 0 || reading.state_file_bytes < 2 * stored + plan_.margin) return;
    // stored_bytes counts only messages, so a large state may consist of sessions. Another full
    // compaction would only rewrite them.
    if (last_groups_.empty() && reading.state_file_bytes > kNearUnits * plan_.unit) return;
    work.flush = true;
    work.compact_state = true;
    work.groups = last_groups_;
}

void ReclaimPolicy::plan_log(const SpaceReading& reading, Pressure pressure, ReclaimWork& work) {
    const bool full = pressure == Pressure::Full;
    const uint64_t bytes = sum_of(reading.groups, &GroupSpace::log_bytes);
    const uint64_t worthwhile = full ? plan_.margin / 4 : 2 * plan_.unit;
    const uint64_t flush_at =
        pressure == Pressure::None ? flush_log_bytes_ : std::min(flush_log_bytes_, worthwhile);
    // Log bytes that a follower holds back survive a flush. So between the periodic readings, only
    // growth above the lowest size counts.
    log_low_ = std::min(log_low_, bytes);
    // A large state keeps its log for long, so only its growth counts while there is room.
    uint64_t short_lived = 0;
    for (const GroupSpace& group : reading.groups) {
        if (pressure != Pressure::None || group.stored_bytes < kLargeStateBytes)
            short_lived += group.log_bytes;
    }
    if (bytes - log_low_ >= flush_at || (reading.periodic && short_lived >= flush_at))
        work.flush = true;
    if (work.flush) log_low_ = bytes;
    work.held_log_max = fair_log_bound(reading.groups, plan_.held_log_max / (full ? 2 : 1));

    const bool eager = reading.periodic && reading.now < eager_until_;
    if (reading.compacting_log || (pressure == Pressure::None && !eager)) return;
    work.compact_log =
        reading.log_file_bytes >= 2 * bytes + (eager ? plan_.margin / 4 : worthwhile);
}

void ReclaimPolicy::state_compacted(std::chrono::nanoseconds now, bool ok) {
    using std::chrono::nanoseconds;
    retry_delay_ =
        ok ? nanoseconds(0) : std::clamp<nanoseconds>(2 * retry_delay_, kRetryFirst, kRetryMax);
    retry_at_ = now + retry_delay_;
}

}  // namespace quorate::cluster
