// Where the scans of histories run, so that no worker waits for them: HistoryThread, or something
// without a thread in a simulation.
//
// Thread: any worker. Owner: the Cluster. Errors: as the code of the page.
#pragma once

#include <chrono>
#include <functional>

#include "cluster/history/history_scan.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class HistoryExecutor {
  public:
    struct Job {
        ShardId shard;
        HistoryScan scan;
        const storage::StateStore* store = nullptr;  // valid until cancel(shard)
        std::chrono::nanoseconds time_max{0};
        std::function<void(HistoryPage)> done;  // called once, on any thread
    };

    virtual ~HistoryExecutor() = default;
    // The caller bounds its unfinished jobs.
    virtual void submit(Job job) = 0;
    // When it returns, no job reads the shard's store. Those that wait are answered Unavailable.
    // One that runs ends after a few more messages, which is all that the caller waits for.
    virtual void cancel(ShardId shard) = 0;
};

}  // namespace quorate::cluster
