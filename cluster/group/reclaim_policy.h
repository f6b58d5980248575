// Decides when to flush and compact so that removed data gives its disk space back.
//
// RocksDB compacts when data is written, not when it is removed, and a full node writes nothing. So
// space is reclaimed after a queue has shrunk or a history has deleted segments, and more eagerly
// the nearer the disk is to full. Each compaction has to be worth its cost: it must be able to free
// a fixed fraction of what it rewrites.
//
// *Thread*: the housekeeper's; no I/O and no clock. *Owner*: the SpaceReclaimer. *Errors*: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

#include "proto/base/ids.h"
#include "storage/disk_plan.h"

namespace quorate::cluster {

struct GroupSpace {
    GroupId id;
    uint64_t log_bytes = 0;
    uint64_t stored_bytes = 0;   // see StateMachine::stored_bytes
    uint64_t purged = 0;         // see StateMachine::purged
    uint64_t trimmed_bytes = 0;  // see StateMachine::trimmed_bytes
};

struct SpaceReading {
    std::chrono::nanoseconds now{};
    bool periodic = false;  // true for the reading of each second; false for one after many writes
    uint64_t headroom = 0;  // bytes until the disk is full
    uint64_t log_file_bytes = 0;
    uint64_t state_file_bytes = 0;
    uint64_t state_churn_bytes = 0;  // written or dropped since the start
    bool compacting_log = false;
    bool compacting_state = false;
    std::vector<GroupSpace> groups;
};

struct ReclaimWork {
    bool flush = false;  // flush the state, so that logs can be truncated; precedes compact_state
    bool compact_log = false;
    bool compact_state = false;
    std::vector<GroupId> groups;         // the groups whose state to compact; empty: all
    uint64_t held_log_max = UINT64_MAX;  // log bytes that a group may keep for slow followers
};

class ReclaimPolicy {
  public:
    ReclaimPolicy(const storage::DiskPlan& plan, uint64_t flush_log_bytes)
        : plan_(plan), flush_log_bytes_(flush_log_bytes) {}

    [[nodiscard]] ReclaimWork decide(const SpaceReading& reading);
    // Reports the end of a compaction of the state. A failed one is retried with a growing delay,
    // which begins anew when data was removed or the disk has more room.
    void state_compacted(std::chrono::nanoseconds now, bool ok);

  private:
    enum class Pressure : uint8_t { None, Near, Full };
    struct Level {
        uint64_t peak = 0;     // highest stored_bytes since the group was last compacted
        uint64_t last = 0;     // stored_bytes at the last periodic reading
        uint64_t purged = 0;   // GroupSpace::purged at the last compaction
        uint64_t trimmed = 0;  // GroupSpace::trimmed_bytes at the last compaction
    };

    [[nodiscard]] std::vector<GroupId> shrunk_groups(const SpaceReading& reading,
                                                     Pressure pressure);
    [[nodiscard]] bool state_has_garbage(const SpaceReading& reading, Pressure pressure) const;
    void plan_state(const SpaceReading& reading, Pressure pressure, ReclaimWork& work);
    void plan_histories(const SpaceReading& reading, ReclaimWork& work);
    void follow_up(const SpaceReading& reading, ReclaimWork& work);
    void plan_log(const SpaceReading& reading, Pressure pressure, ReclaimWork& work);

    const storage::DiskPlan plan_;
    const uint64_t flush_log_bytes_;
    std::map<GroupId, Level> levels_;
    uint64_t log_low_ = 0;  // the lowest total size of the logs since the last flush
    // state_churn_bytes at the last compaction of the whole state. Until there has been one
    // (compacted_all_), the garbage that an earlier process left is unknown.
    uint64_t churn_seen_ = 0;
    bool compacted_all_ = false;
    std::chrono::nanoseconds next_shrink_{};  // no shrunk group is compacted before this time
    std::chrono::nanoseconds growing_until_{};
    std::chrono::nanoseconds eager_until_{};
    std::chrono::nanoseconds compacted_at_{};
    std::chrono::nanoseconds follow_up_after_{};  // counted from compacted_at_; 0: none is due
    // The groups of the last compaction of the state; empty if it covered all of them.
    std::vector<GroupId> last_groups_;
    std::chrono::nanoseconds retry_delay_{};  // 0: the last compaction did not fail
    std::chrono::nanoseconds retry_at_{};
    uint64_t tried_headroom_ = 0;  // when the last compaction of the state began
};

}  // namespace quorate::cluster
