// How many requests a service may have under way. The window grows while the answers leave most of
// the timeout unused, and shrinks before they reach it: a service goes on working on a request that
// has timed out, so each timeout makes the next answer later.
//
// Pure. Thread: its owner's. Errors: none.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>

namespace quorate::broker {

class RequestWindow {
  public:
    using Time = std::chrono::nanoseconds;  // monotonic
    static constexpr std::size_t kSizeMax = 64;

    explicit RequestWindow(Time timeout) : timeout_(timeout) {}

    [[nodiscard]] std::size_t size() const { return static_cast<std::size_t>(size_); }
    // Even one request at a time was too much, so the service gets time for its backlog.
    [[nodiscard]] bool paused(Time now) const { return now < paused_until_; }
    // `full`: other requests wait for room.
    void on_answer(Time sent, Time now, bool yes, bool full);
    void on_failure(Time sent, Time now);

  private:
    static constexpr double kFirstSize = 4;

    // Once for all requests that were under way together.
    void shrink(Time sent, Time now, double to);

    Time timeout_;
    double size_ = kFirstSize;
    // What a no and a yes take without a backlog; often only a yes computes a hash.
    std::array<Time, 2> fastest_{Time::max(), Time::max()};
    Time paused_until_ = Time::min();
    Time pause_{0};
    bool failed_last_ = false;
    Time shrunk_at_ = Time::min();
    Time newest_answered_ = Time::min();  // when that request was sent
};

}  // namespace quorate::broker
