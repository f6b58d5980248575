// Tells whether a partition is too slow for its publishers: it keeps passing messages on, and yet
// its backlog does not shrink. An outage, a pause and catching up after either are not that.
//
// Pure. Thread: its owner's. Owner: the Manager of the node that leads the shard of the queue.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

namespace quorate::broker::connector {

struct QueueSample {
    std::chrono::seconds at{0};  // by a steady clock
    uint64_t messages = 0;
    uint64_t window = 0;        // so many may be in flight; more are a backlog
    uint64_t acknowledged = 0;  // by the present holder
    uint64_t dropped = 0;
};

class SaturationWatch {
  public:
    // About once a second.
    void add(const QueueSample& sample);
    // For how long it has been so; 0: it is not saturated, or for too short a time to tell.
    [[nodiscard]] std::chrono::seconds saturated() const;

  private:
    [[nodiscard]] bool shrinks() const;

    std::optional<QueueSample> last_;
    // When it was last seen to do so.
    std::optional<std::chrono::seconds> acknowledged_at_;
    std::optional<std::chrono::seconds> dropped_at_;
    std::chrono::seconds since_{0};
    std::deque<uint64_t> backlog_;  // the newest samples since then; empty: there is none
};

}  // namespace quorate::broker::connector
