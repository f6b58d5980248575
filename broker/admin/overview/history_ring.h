// One node's samples of its own traffic, for the charts of the console.
//
// Samples end at multiples of the interval on the wall clock, so that those of all nodes add up.
// Rates follow the monotonic clock, so that a step of the wall clock does not distort them.
//
// Pure. Thread: one at a time. Errors: none. Bounded: HistoryScale::kSamplesMax samples.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "proto/base/metrics.h"

namespace quorate::v1 {
class HistoryPart;
}

namespace quorate::broker {

// Counts of acknowledgements, by the buckets of kSecondsBounds.
using AckBuckets = std::array<uint64_t, kSecondsBounds.size() + 1>;

struct HistoryScale {
    static constexpr int64_t kSamplesMax = 1440;

    // The finest interval at which `history` fits kSamplesMax.
    explicit HistoryScale(std::chrono::milliseconds history);

    // The end of the last interval that is complete at `wall`.
    [[nodiscard]] std::chrono::milliseconds floor(std::chrono::milliseconds wall) const {
        return wall - wall % interval;
    }

    std::chrono::milliseconds interval;
    std::chrono::milliseconds window;  // 0: no history is kept
};

struct TrafficReading {
    // Totals since the start.
    uint64_t received = 0;
    uint64_t delivered = 0;
    uint64_t dropped = 0;
    uint64_t bytes_received = 0;
    uint64_t bytes_sent = 0;
    AckBuckets acks{};
    // Present values.
    uint64_t connections = 0;
    uint64_t queued = 0;
    std::vector<uint32_t> members;  // of the cluster
};

struct TrafficSample {
    std::chrono::milliseconds at{0};
    // Per second.
    double received = 0;
    double delivered = 0;
    double dropped = 0;
    double bytes_received = 0;
    double bytes_sent = 0;
    AckBuckets acks{};
    uint64_t connections = 0;
    uint64_t queued = 0;
    std::vector<uint32_t> members;
};

class HistoryRing {
  public:
    explicit HistoryRing(std::chrono::milliseconds history) : scale_(history) {}

    // The totals start at zero here. Earlier samples stay.
    void start(std::chrono::milliseconds wall, std::chrono::nanoseconds now);
    // Whether record() has something to do.
    [[nodiscard]] bool due(std::chrono::milliseconds wall) const;
    // Requires: due(wall).
    void record(std::chrono::milliseconds wall, std::chrono::nanoseconds now,
                TrafficReading reading);
    // The samples later than `after_ms`. In each, `missing` lists all members at that time; whoever
    // adds the parts up removes those that have one.
    void read(uint64_t after_ms, v1::HistoryPart& out) const;

  private:
    HistoryScale scale_;
    std::deque<TrafficSample> samples_;
    std::chrono::milliseconds boundary_{0};  // the last one that has been dealt with
    std::chrono::nanoseconds read_at_{0};
    std::optional<TrafficReading> last_;  // none: the first interval since start()
};

}  // namespace quorate::broker
