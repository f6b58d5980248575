// Runs the scans of histories at once, in place of the thread `history`. A page ends after a number
// of steps, so that no real clock decides anything.
#pragma once

#include "cluster/worker/history/history_executor.h"

namespace quorate::sim::whole {

class InlineScans final : public cluster::HistoryExecutor {
  public:
    void submit(Job job) override {
        int steps = 0;
        job.done(job.scan.read(*job.store, [&steps] { return ++steps > kStepsMax; }));
    }
    void cancel(ShardId /*shard*/) override {}

  private:
    static constexpr int kStepsMax = 16;
};

}  // namespace quorate::sim::whole
