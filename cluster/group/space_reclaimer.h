// Carries out the ReclaimPolicy, so that the volume does not fill with removed data.
//
// *Thread*: the housekeeper's. Each compaction runs on a thread of its own. *Owner*: the
// Housekeeper; the engine, watch and log outlive the reclaimer. *Errors*: a compaction that lacks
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

// Logs one line for each threshold that was crossed between `before` and `now`.
void log_disk_change(const Log& log, storage::DiskState before, const storage::DiskReading& now);

// Refills the reserve file. The reserve counts as used space, so this does nothing if it would take
// more than half of the room that is left below a threshold that the user has set.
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

    // Starts the work that the policy asks for. `flush` must flush the state and have the logs
    // truncated; its error is returned.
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
    std::future<Status> log_compaction_;  // Each future is valid until collect() takes its result.
    std::future<Status> state_compaction_;
};

}  // namespace quorate::cluster
