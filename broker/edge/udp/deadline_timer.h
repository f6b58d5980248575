// Makes a loop turn at a deadline. Unlike a Timer it may be set in a turn that another thread runs,
// because it is a timerfd and needs no call of libuv.
//
// Thread: made and destroyed by the loop's own; wake_by() by whichever holds the turn.
#pragma once

#include <chrono>
#include <functional>
#include <optional>

#include "broker/net/address.h"
#include "broker/net/event_loop.h"

namespace quorate::broker {

class DeadlineTimer final : private PollHandle::Target {
  public:
    DeadlineTimer(EventLoop& loop, std::function<void()> on_fire);

    // False when the process was out of descriptors.
    [[nodiscard]] bool valid() const { return fd_ && poll_.valid(); }
    // It fires once, within a millisecond of `deadline` (EventLoop::now()) or before it. An earlier
    // deadline stays, so that moving a timeout ahead costs no system call.
    void wake_by(std::chrono::nanoseconds deadline);

  private:
    void on_events(unsigned events) override;

    EventLoop& loop_;
    std::function<void()> on_fire_;
    UniqueFd fd_;
    PollHandle poll_;
    std::optional<std::chrono::nanoseconds> armed_;
};

}  // namespace quorate::broker
