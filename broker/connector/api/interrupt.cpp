#include "broker/connector/api/interrupt.h"

#include <algorithm>
#include <array>
#include <cerrno>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

namespace quorate::broker::connector {

Signal::Signal() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

Signal::~Signal() {
    if (fd_ >= 0) ::close(fd_);
}

void Signal::set() const {
    ::eventfd_write(fd_, 1);
}

void Signal::clear() const {
    eventfd_t count = 0;
    ::eventfd_read(fd_, &count);
}

void Interrupt::request() {
    if (!requested_.exchange(true, std::memory_order_acq_rel)) signal_.set();
}

bool Interrupt::wait(int other, short events, std::chrono::milliseconds limit) const {
    using namespace std::chrono_literals;
    std::array<pollfd, 2> watched{{{fd(), POLLIN, 0}, {other, events, 0}}};
    const auto timeout = static_cast<int>(std::clamp(limit, 0ms, 3'600'000ms).count());
    int ready = 0;
    do {
        ready = ::poll(watched.data(), watched.size(), timeout);
    } while (ready < 0 && errno == EINTR);
    return watched[1].revents != 0 && !requested();
}

}  // namespace quorate::broker::connector
