#include "broker/net/input_linger.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {
namespace {

constexpr int kUnitsPerPeriod = 16;
constexpr int kPeriodsPerInterval = 3;
constexpr int kPeriodsForCadence = 7;

}  // namespace

InputLinger::Time InputLinger::period_for(uint8_t interval) const {
    for (const int divisor : {1, 2, 4}) {
        if (interval * divisor >= kPeriodsPerInterval * kUnitsPerPeriod)
            return period_max_ / divisor;
    }
    return {};
}

void InputLinger::on_ready(Socket& socket, Time now) {
    if (period_max_ == Time()) return;
    ++ready_;
    const auto unit = static_cast<uint16_t>(now / (period_max_ / kUnitsPerPeriod));
    const auto passed = static_cast<uint16_t>(unit - std::exchange(socket.ready_at, unit));
    socket.interval =
        static_cast<uint8_t>((7 * socket.interval + std::min<int>(passed, UINT8_MAX) + 4) / 8);
    if (socket.interval < interval_min_) {
        interval_min_ = socket.interval;
        period_ = std::min(period_, period_for(interval_min_));
    }
    if (period_ > Time() && now >= next_read_)
        next_read_ = now + period_ - (now + wall_offset_) % period_;
}

void InputLinger::tick(Time now, Time wall_offset) {
    if (period_max_ == Time()) return;
    const Time passed = now - std::exchange(ticked_at_, now);
    const bool busy =
        std::exchange(ready_, 0) >= passed / (Time(std::chrono::seconds(1)) / kRateMin);
    const uint8_t interval = std::exchange(interval_min_, uint8_t{UINT8_MAX});
    period_ = busy ? period_for(interval) : Time();
    wall_offset_ = wall_offset % period_max_ + period_max_;
    const bool rare = interval >= kPeriodsForCadence * kUnitsPerPeriod;
    if (cadence_ != nullptr) cadence_->set(rare ? period_ : Time(), wall_offset_);
}

}  // namespace quorate::broker
