#include "broker/net/input_linger.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace quorate::broker {
namespace {

constexpr int kUnitsPerPeriod = 16;
constexpr int kPeriodsPerInterval = 3;
constexpr int kPeriodsForCadence = 7;
// Divisors of the longest period.
constexpr int kStandaloneDivisor = 2;
constexpr int kQos0Divisor = 3;
// Traffic counts as QoS 0 if that is so many times the rest.
constexpr int kQos0Majority = 4;
// Divisors of the period: how long after the loops have read the workers propose. In a cluster the
// publishes have to cross a link first.
constexpr int kClusterDelayDivisor = 3;
constexpr int kStandaloneDelayDivisor = 5;
// Longer than the time between two ticks.
constexpr std::chrono::milliseconds kCadenceSuspension{250};

bool reaches_linger_rate(int64_t count, InputLinger::Time passed) {
    return count >= passed / (InputLinger::Time(std::chrono::seconds(1)) / InputLinger::kRateMin);
}

}  // namespace

InputLinger::Time InputLinger::period_for(uint8_t interval) const {
    constexpr int kIntervalMin = kPeriodsPerInterval * kUnitsPerPeriod;
    if (options_.standalone)
        return interval >= kIntervalMin ? options_.period_max / kStandaloneDivisor : Time();
    for (const int divisor : {1, 2, 4}) {
        if (interval * divisor >= kIntervalMin) return options_.period_max / divisor;
    }
    return {};
}

void InputLinger::on_ready(Socket& socket, Time now) {
    if (options_.period_max == Time()) return;
    const auto unit = static_cast<uint16_t>(now / (options_.period_max / kUnitsPerPeriod));
    const auto passed = static_cast<uint16_t>(unit - std::exchange(socket.ready_at, unit));
    ++input_.ready;
    if (passed > UINT8_MAX) ++input_.occasional;
    socket.interval =
        static_cast<uint8_t>((7 * socket.interval + std::min<int>(passed, UINT8_MAX) + 4) / 8);
    if (socket.interval < input_.interval_min) {
        input_.interval_min = socket.interval;
        period_ = std::min(period_, period_for(socket.interval));
    }
    if (period_ > Time() && now >= next_read_)
        next_read_ = now + period_ - (now + wall_offset_) % period_;
}

void InputLinger::on_publishes(const Publishes& publishes) {
    for (std::size_t qos = 0; qos < publishes.size(); ++qos)
        input_.publishes[qos] += publishes[qos];
}

InputLinger::Time InputLinger::cluster_period(const Input& input, Time passed) const {
    if (!reaches_linger_rate(input.ready, passed)) return {};
    const Time period = period_for(input.interval_min);
    const int64_t answered = input.publishes[1] + input.publishes[2];
    const bool qos0 =
        input.publishes[0] > kQos0Majority * answered && !reaches_linger_rate(answered, passed);
    return qos0 ? std::min(period, options_.period_max / kQos0Divisor) : period;
}

// Only clients that are silent for many periods count. If they wait for each answer, they lose a
// few per cent of their rate at most. QoS 2 does not count, because it would wait twice.
InputLinger::Time InputLinger::standalone_period(const Input& input, Time passed) {
    if (options_.cadence == nullptr) return {};
    const uint64_t before = std::exchange(log_requests_, options_.cadence->requests());
    const Time period = period_for(input.interval_min);
    // Fewer mean that nothing is committed, or that a slow disk makes large batches anyway.
    const bool syncs = 2 * period * static_cast<int64_t>(log_requests_ - before) >= passed;
    const bool fleet =
        reaches_linger_rate(std::min(input.occasional, input.publishes[1]), passed) &&
        2 * input.publishes[1] >= input.occasional && 2 * input.occasional >= input.publishes[1];
    return syncs && fleet ? period : Time();
}

void InputLinger::update_cadence(uint8_t interval, Time now) const {
    const int periods = options_.standalone ? kPeriodsPerInterval : kPeriodsForCadence;
    const bool rare = interval >= periods * kUnitsPerPeriod;
    if (options_.first_loop) {
        const Time delay =
            period_ / (options_.standalone ? kStandaloneDelayDivisor : kClusterDelayDivisor);
        options_.cadence->set(rare ? period_ : Time(), wall_offset_ - delay);
    } else if (!rare) {
        options_.cadence->suspend(now + kCadenceSuspension);
    }
}

void InputLinger::tick(Time now, Time wall_offset) {
    if (options_.period_max == Time()) return;
    const Time passed = now - std::exchange(ticked_at_, now);
    const Input input = std::exchange(input_, {});
    period_ =
        options_.standalone ? standalone_period(input, passed) : cluster_period(input, passed);
    wall_offset_ = wall_offset;
    if (options_.cadence != nullptr) update_cadence(input.interval_min, now);
}

}  // namespace quorate::broker
