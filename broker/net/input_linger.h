// Decides when an event loop waits before it reads its sockets again.
//
// A batch of requests costs a sync or messages between nodes, whatever its size. So each request is
// worth a wait, the longer the more a batch of its own would cost. The period is the mean of that,
// and the loop reads once per period while the node is so busy that requests share a period. A
// client that sends packet after packet may be waiting for each answer, so the period is at most a
// small part of the fastest client's interval.
//
// Periods are aligned to the time of day. The batches of all nodes then reach a leader together and
// share a commit. Clocks that disagree only make the batches smaller.
//
// Thread: the one that polls the loop; time is an argument. Owner: the EventLoop. Errors: none.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "proto/base/cadence.h"

namespace quorate::broker {

struct LingerOptions {
    std::chrono::nanoseconds period_max{0};  // zero never waits
    bool standalone = false;
    // The first loop sets its period there. Another suspends it while a client cannot afford that.
    // Without one, no request is known to cost a sync.
    Cadence* cadence = nullptr;
    bool first_loop = true;
};

class InputLinger {
  public:
    using Time = std::chrono::nanoseconds;

    // Local is a publish that needs no worker and no other node. The next three do.
    enum class Request : uint8_t { Local, Qos0, Qos1, Qos2, Connect };
    using Requests = std::array<uint32_t, static_cast<std::size_t>(Request::Connect) + 1>;

    // What is remembered of one socket. Times are in sixteenths of the longest period.
    struct Socket {
        // Its last input could have waited, however soon it came.
        void input_may_wait() { interval = UINT8_MAX; }

        uint16_t ready_at = 0;         // wraps
        uint8_t interval = UINT8_MAX;  // smoothed
    };

    explicit InputLinger(const LingerOptions& options) : options_(options) {}

    void on_ready(Socket& socket, Time now);
    void on_requests(const Requests& requests);
    // About ten times a second. `wall_offset`: the time of day less `now`.
    void tick(Time now, Time wall_offset);
    // Until when the loop should leave its sockets alone; in the past: not at all.
    [[nodiscard]] Time wait_until() const { return period_ > Time() ? next_read_ : Time(); }

  private:
    // Since the last tick.
    struct Input {
        Requests requests{};
        int64_t ready = 0;
        uint8_t interval_min = UINT8_MAX;
    };

    // The longest period, or its half or its quarter, that is at most `wanted`; else zero.
    [[nodiscard]] Time round_down(Time wanted) const;
    [[nodiscard]] Time affordable(uint8_t interval) const;
    [[nodiscard]] Time worth(Request request, bool syncs) const;
    [[nodiscard]] Time period_for(const Input& input, Time passed, bool syncs) const;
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
