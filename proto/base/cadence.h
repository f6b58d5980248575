// The period in which a busy node's workers propose new entries, as set by its first event loop.
//
// Event loops read their sockets at multiples of the period (broker/net/input_linger.h). Workers
// propose a little later, when what was read at that moment has arrived.
//
// Thread: set() one; the rest any. A reader may mix two settings, which only shifts one period.
// Owner: the Cluster. Errors: none.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

namespace quorate {

class Cadence {
  public:
    using Time = std::chrono::nanoseconds;

    // Workers propose when time + `offset` is a multiple of `period`. Zero: no cadence.
    void set(Time period, Time offset) {
        period_.store(period, std::memory_order_relaxed);
        offset_.store(offset, std::memory_order_relaxed);
    }
    // For another loop or another node, whose clients are not to wait.
    void suspend(Time until) { suspended_until_.store(until, std::memory_order_relaxed); }

    // The next time to propose, at most one period after `now`.
    [[nodiscard]] std::optional<Time> next(Time now) const {
        const Time period = period_.load(std::memory_order_relaxed);
        if (period == Time() || now < suspended_until_.load(std::memory_order_relaxed))
            return std::nullopt;
        return now + period - (now + offset_.load(std::memory_order_relaxed)) % period;
    }

    // Log requests with new entries, of all workers. They tell the loops that publishes cost syncs.
    void count_request() { requests_.fetch_add(1, std::memory_order_relaxed); }
    [[nodiscard]] uint64_t requests() const { return requests_.load(std::memory_order_relaxed); }

    // Whether loops and workers may wait for batches at all. The ShortageWatch turns it off and on.
    void set_lingers(bool lingers) { lingers_.store(lingers, std::memory_order_relaxed); }
    [[nodiscard]] bool lingers() const { return lingers_.load(std::memory_order_relaxed); }

  private:
    std::atomic<bool> lingers_{true};
    std::atomic<Time> period_{Time()};
    std::atomic<Time> offset_{Time()};
    std::atomic<Time> suspended_until_{Time()};
    std::atomic<uint64_t> requests_{0};
};

}  // namespace quorate
