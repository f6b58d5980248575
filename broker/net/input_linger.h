// Decides when an event loop waits before it reads its sockets again.
//
// In a cluster each batch of publishes costs several messages between nodes and a sync, whatever
// its size. While many clients each send now and then, the loop therefore reads once per period. It
// does not wait at a low rate, where little would gather. A client that sends packet after packet
// may be waiting for each answer, so the period is at most a third of the fastest client's
// interval.
//
// Periods are aligned to the time of day. The batches of all nodes then reach a leader together and
// share a commit. Clocks that disagree only make the batches smaller.
//
// Thread: the loop's; time is an argument. Owner: the EventLoop. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>

#include "proto/base/cadence.h"

namespace quorate::broker {

class InputLinger {
  public:
    using Time = std::chrono::nanoseconds;

    // Ready sockets a second, below which waiting is not worth its latency.
    static constexpr int kRateMin = 1000;

    // What is remembered of one socket. Times are in sixteenths of the longest period.
    struct Socket {
        // Its last input could have waited, however soon it came.
        void input_may_wait() { interval = UINT8_MAX; }

        uint16_t ready_at = 0;         // wraps
        uint8_t interval = UINT8_MAX;  // smoothed
    };

    // The period is `period_max`, its half or its quarter. Zero never waits.
    // `cadence`, if any, is set while all clients send so rarely that a second wait costs none of
    // them throughput.
    explicit InputLinger(Time period_max, Cadence* cadence = nullptr)
        : period_max_(period_max), cadence_(cadence) {}

    void on_ready(Socket& socket, Time now);
    // About ten times a second. `wall_offset`: the time of day less `now`.
    void tick(Time now, Time wall_offset);
    // Until when the loop should leave its sockets alone; in the past: not at all.
    [[nodiscard]] Time wait_until() const { return period_ > Time() ? next_read_ : Time(); }

  private:
    [[nodiscard]] Time period_for(uint8_t interval) const;

    const Time period_max_;
    Cadence* const cadence_;
    Time period_{};
    Time wall_offset_{};
    Time ticked_at_{};
    Time next_read_{};
    int64_t ready_ = 0;                 // since the last tick
    uint8_t interval_min_ = UINT8_MAX;  // likewise
};

}  // namespace quorate::broker
