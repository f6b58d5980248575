// Decides when an event loop waits before it reads its sockets again.
//
// In a cluster each batch of publishes costs several messages between nodes and a sync, whatever
// its size. While many clients each send now and then, the loop therefore reads once per period. It
// does not wait at a low rate, where nothing would gather, nor while some client sends packet after
// packet: that client may be waiting for each answer, and would be slowed down.
//
// Periods are aligned to the time of day. The batches of all nodes then reach a leader together and
// share a commit. Clocks that disagree only make the batches smaller.
//
// Thread: the loop's; time is an argument. Owner: the EventLoop. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>

namespace quorate::broker {

class InputLinger {
  public:
    using Time = std::chrono::nanoseconds;

    // Ready sockets per period, below which waiting is not worth its latency.
    static constexpr int kBatchMin = 2;
    // A socket that is ready so often in a row, each time within 2.5 periods, forbids waiting.
    static constexpr uint16_t kStreakMax = 8;

    // What is remembered of one socket.
    struct Socket {
        uint16_t ready_at = 0;  // in quarters of a period; wraps
        uint16_t streak = 0;
    };

    // A period of zero never waits.
    explicit InputLinger(Time period) : period_(period) {}

    void on_ready(Socket& socket, Time now);
    // About ten times a second. `wall_offset`: the time of day less `now`.
    void tick(Time now, Time wall_offset);
    // Until when the loop should leave its sockets alone; in the past: not at all.
    [[nodiscard]] Time wait_until() const { return waits_ ? next_read_ : Time(); }

  private:
    const Time period_;
    Time wall_offset_{};
    Time ticked_at_{};
    Time next_read_{};
    int64_t ready_ = 0;    // since the last tick
    bool streak_ = false;  // likewise
    bool waits_ = false;
};

}  // namespace quorate::broker
