// Keeps the volume from filling with what is no longer needed, by carrying out the
// ReclaimPolicy.
//
// *Thread*: the housekeeper's. Each store is compacted on a thread that lives as long as that
// takes. *Owner*: the Housekeeper; engine, watch and log outlive it. *Errors*: a compaction without
// room is logged and repeated; RocksDB reports other failures to the engine.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <vector>

#include "cluster/group/reclaim_policy.h"
#include "proto/base/log.h"
#include "proto/base/result.h"
#include "storage/disk_watch.h"
#include "storage/rocks_engine.h"

namespace quorate::cluster {

// One line for each threshold between `before` and the reading.
void log_disk_change(const Log& log, storage::DiskState before, const storage::DiskReading& now);

// Refills the reserve, unless that would take more than half of what a threshold that the user has
// set still allows: the reserve counts as used space.
void refill_reserve(storage::RocksEngine& engine, const storage::DiskMarks& marks);

class SpaceReclaimer {
  public:
    // `log` may be null.
    SpaceReclaimer(storage::RocksEngine& engine, storage::DiskWatch& watch,
                   uint64_t flush_log_bytes, const Log* log)
        : engine_(engine), watch_(watch), log_(log), policy_(engine.plan(), flush_log_bytes) {}
    ~SpaceReclaimer() { stop(); }
    SpaceReclaimer(const SpaceReclaimer&) = delete;
    SpaceReclaimer& operator=(const SpaceReclaimer&) = delete;

    // `flush` flushes the state and has the logs cut; its error is the result.
    [[nodiscard]] Status tend(std::chrono::nanoseconds now, bool periodic,
                              std::vector<GroupSpace> groups, const std::function<Status()>& flush);
    // Cancels the compactions and waits for them.
    void stop();

  private:
    void collect(std::chrono::nanoseconds now);

    storage::RocksEngine& engine_;
    storage::DiskWatch& watch_;
    const Log* const log_;
    ReclaimPolicy policy_;
    std::atomic<bool> cancelled_{false};
    std::future<Status> log_compaction_;  // both: valid until collected
    std::future<Status> state_compaction_;
};

}  // namespace quorate::cluster
