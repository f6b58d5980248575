// Decides when an event loop waits before it reads its sockets again.
//
// A batch of publishes costs a sync, and in a cluster several messages between nodes, whatever its
// size. While many clients each send now and then, the loop therefore reads once per period. It
// does not wait at a low rate, where little would gather. A client that sends packet after packet
// may be waiting for each answer, so the period is at most a third of the fastest client's
// interval.
//
// The period also depends on what a batch would cost. QoS 0 needs no sync and no answer, so its
// period is short. A standalone node has only syncs to save, and waits only for a fleet whose QoS 1
// messages are committed.
//
// Periods are aligned to the time of day. The batches of all nodes then reach a leader together and
// share a commit. Clocks that disagree only make the batches smaller.
//
// Thread: the one that polls the loop; time is an argument. Owner: the EventLoop. Errors: none.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>

#include "proto/base/cadence.h"

namespace quorate::broker {

struct LingerOptions {
    std::chrono::nanoseconds period_max{0};  // zero never waits
    bool standalone = false;
    // The first loop sets it while all clients send so rarely that a second wait costs none of them
    // throughput. Another loop that is given it suspends it when that is not true of its own.
    // A standalone loop never waits without one.
    Cadence* cadence = nullptr;
    bool first_loop = true;
};

class InputLinger {
  public:
    using Time = std::chrono::nanoseconds;
    // Publishes that were passed to a worker or to another node, by QoS.
    using Publishes = std::array<uint32_t, 3>;

    // Ready sockets a second, below which waiting is not worth its latency.
    static constexpr int kRateMin = 1000;

    // What is remembered of one socket. Times are in sixteenths of the longest period.
    struct Socket {
        // Its last input could have waited, however soon it came.
        void input_may_wait() { interval = UINT8_MAX; }

        uint16_t ready_at = 0;         // wraps
        uint8_t interval = UINT8_MAX;  // smoothed
    };

    explicit InputLinger(const LingerOptions& options) : options_(options) {}

    void on_ready(Socket& socket, Time now);
    void on_publishes(const Publishes& publishes);
    // About ten times a second. `wall_offset`: the time of day less `now`.
    void tick(Time now, Time wall_offset);
    // Until when the loop should leave its sockets alone; in the past: not at all.
    [[nodiscard]] Time wait_until() const { return period_ > Time() ? next_read_ : Time(); }

  private:
    // Since the last tick.
    struct Input {
        int64_t ready = 0;
        int64_t occasional = 0;  // of `ready`, after a silence of 16 of the longest periods
        std::array<int64_t, 3> publishes{};
        uint8_t interval_min = UINT8_MAX;
    };

    [[nodiscard]] Time period_for(uint8_t interval) const;
    [[nodiscard]] Time cluster_period(const Input& input, Time passed) const;
    [[nodiscard]] Time standalone_period(const Input& input, Time passed);
    void update_cadence(uint8_t interval, Time now) const;

    const LingerOptions options_;
    Time period_{};
    Time wall_offset_{};
    Time ticked_at_{};
    Time next_read_{};
    Input input_;
    uint64_t log_requests_ = 0;  // at the last tick
};

}  // namespace quorate::broker
