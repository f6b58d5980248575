// With `cluster.linger: auto`, lets the node wait for batches only while it is short of something.
// It samples the kernel's counts of the threads that handle messages, for the ShortageJudge.
//
// Thread: its own. Owner: the LoopGroup, while the loops run. Errors: none; a thread whose counts
// cannot be read has ended.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <map>
#include <utility>

#include "broker/net/shortage_judge.h"
#include "proto/base/cadence.h"
#include "proto/base/environment.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

class ShortageWatch {
  public:
    // `metrics` and `cadence` outlive it.
    ShortageWatch(const Metrics& metrics, Cadence& cadence, const Log& log);

  private:
    using Time = NodeSample::Time;
    struct ThreadCounts {
        Time ran{};
        Time waited{};
        uint64_t runs = 0;
    };

    void round();
    [[nodiscard]] double request_rate(Time now);
    void find_threads();
    void sample_threads(NodeSample& sample);
    void sample_syncs(NodeSample& sample);

    const Metrics& metrics_;
    Cadence& cadence_;
    const Log log_;
    const SystemClock clock_{};
    ShortageJudge judge_;
    std::deque<std::pair<Time, uint64_t>> requests_;  // totals, at the samples of the last window
    Time sampled_at_ = clock_.now();
    // Totals as of that time. The threads are those of a busy sample, by their folders in /proc.
    uint64_t commands_ = 0;
    Time syncing_{};
    uint64_t syncs_ = 0;
    std::map<std::filesystem::path, ThreadCounts> threads_;
    PeriodicThread thread_{"shortage"};
};

}  // namespace quorate::broker
