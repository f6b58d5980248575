// The period in which a busy node's workers propose new entries, as set by its event loop.
//
// Event loops read their sockets at multiples of the period (broker/net/input_linger.h). Workers
// propose a little later, when what all nodes read at that moment has arrived.
//
// Thread: set() one; next() any. A reader may mix two settings, which only shifts one period.
// Owner: the Cluster. Errors: none.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>

namespace quorate {

class Cadence {
  public:
    using Time = std::chrono::nanoseconds;

    // Sockets are read when time + `offset` is a multiple of `period`. Zero: no cadence.
    void set(Time period, Time offset) {
        period_.store(period, std::memory_order_relaxed);
        offset_.store(offset, std::memory_order_relaxed);
    }

    // The next time to propose, at most one period after `now`.
    [[nodiscard]] std::optional<Time> next(Time now) const {
        const Time period = period_.load(std::memory_order_relaxed);
        if (period == Time()) return std::nullopt;
        const Time shifted = now + offset_.load(std::memory_order_relaxed) + period * 2 / 3;
        return now + period - shifted % period;
    }

  private:
    std::atomic<Time> period_{Time()};
    std::atomic<Time> offset_{Time()};
};

}  // namespace quorate
