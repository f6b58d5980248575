// Runs the scans of histories, so that no worker waits for them. HistoryThread implements it, and a
// simulation has an implementation without a thread.
//
// Thread: any worker. Owner: the Cluster. Errors: they are reported in HistoryPage::code.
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
    // When it returns, no job reads the shard's store. Waiting jobs are answered with Unavailable.
    // It blocks only until a running job has stopped, which takes a few more messages.
    virtual void cancel(ShardId shard) = 0;
};

}  // namespace quorate::cluster
