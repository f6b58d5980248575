#include "broker/edge/udp/deadline_timer.h"

#include <algorithm>
#include <utility>

#include <sys/timerfd.h>
#include <unistd.h>

namespace quorate::broker {

DeadlineTimer::DeadlineTimer(EventLoop& loop, std::function<void()> on_fire)
    : loop_(loop),
      on_fire_(std::move(on_fire)),
      fd_(::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC)),
      poll_(loop, fd_.get(), *this, /*is_socket=*/false) {
    poll_.watch(PollHandle::kReadable);
}

void DeadlineTimer::wake_by(std::chrono::nanoseconds deadline) {
    using std::chrono::nanoseconds;
    deadline = std::max(deadline, loop_.now());
    if (armed_ && *armed_ - std::chrono::milliseconds(1) < deadline) return;
    armed_ = deadline;
    // Zero would disarm it.
    const nanoseconds delay = std::max(deadline - loop_.now() - loop_.turn_took(), nanoseconds(1));
    const auto whole = std::chrono::floor<std::chrono::seconds>(delay);
    itimerspec setting{};
    setting.it_value.tv_sec = whole.count();
    setting.it_value.tv_nsec = (delay - whole).count();
    ::timerfd_settime(fd_.get(), 0, &setting, nullptr);
}

void DeadlineTimer::on_events(unsigned /*events*/) {
    uint64_t expirations = 0;
    // Nothing to read if it was set again since the poll.
    if (::read(fd_.get(), &expirations, sizeof(expirations)) <= 0) return;
    armed_.reset();
    on_fire_();
}

}  // namespace quorate::broker
