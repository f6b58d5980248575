#include "broker/net/input_linger.h"

#include <utility>

namespace quorate::broker {

void InputLinger::on_ready(Socket& socket, Time now) {
    if (period_ == Time()) return;
    constexpr uint16_t kSoonQuarters = 10;
    ++ready_;
    if (now >= next_read_) next_read_ = now + period_ - (now + wall_offset_) % period_;
    const auto quarter = static_cast<uint16_t>(4 * now / period_);
    const auto passed = static_cast<uint16_t>(quarter - std::exchange(socket.ready_at, quarter));
    if (passed >= kSoonQuarters) {
        socket.streak = 0;
    } else if (socket.streak < kStreakMax) {
        ++socket.streak;
    } else {
        streak_ = true;
        waits_ = false;
    }
}

void InputLinger::tick(Time now, Time wall_offset) {
    if (period_ == Time()) return;
    const Time passed = now - std::exchange(ticked_at_, now);
    const bool busy = std::exchange(ready_, 0) * period_ >= kBatchMin * passed;
    waits_ = !std::exchange(streak_, false) && busy;
    wall_offset_ = wall_offset % period_ + period_;
}

}  // namespace quorate::broker
