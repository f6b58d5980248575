#include "broker/net/input_linger.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {
namespace {

constexpr int kUnitsPerPeriod = 16;
// A client that waits for each answer loses at most one part in so many of its rate.
constexpr int kPeriodsPerInterval = 6;
// Fewer requests in a period would save too little.
constexpr double kRequestsPerPeriodMin = 1.5;
// Divisors of the period: how long after the loops have read the workers propose. In a cluster the
// publishes have to cross a link first.
constexpr int kClusterDelayDivisor = 3;
constexpr int kStandaloneDelayDivisor = 5;
// Longer than the time between two ticks.
constexpr std::chrono::milliseconds kCadenceSuspension{250};

}  // namespace

// With these steps, nodes that choose different periods still read at common times.
InputLinger::Time InputLinger::round_down(Time wanted) const {
    for (const int divisor : {1, 2, 4}) {
        if (wanted >= options_.period_max / divisor) return options_.period_max / divisor;
    }
    return {};
}

InputLinger::Time InputLinger::affordable(uint8_t interval) const {
    return round_down(options_.period_max * interval / (kUnitsPerPeriod * kPeriodsPerInterval));
}

InputLinger::Time InputLinger::worth(Request request, bool syncs) const {
    if (request == Request::Local) return {};
    // QoS 2 would wait twice, which a sync alone is not worth.
    if (options_.standalone)
        return syncs && request == Request::Qos1 ? options_.period_max / 2 : Time();
    return syncs && request != Request::Qos0 ? options_.period_max : options_.period_max / 4;
}

void InputLinger::on_ready(Socket& socket, Time now) {
    if (options_.period_max == Time()) return;
    const auto unit = static_cast<uint16_t>(now / (options_.period_max / kUnitsPerPeriod));
    const auto passed = static_cast<uint16_t>(unit - std::exchange(socket.ready_at, unit));
    ++input_.ready;
    socket.interval =
        static_cast<uint8_t>((7 * socket.interval + std::min<int>(passed, UINT8_MAX) + 4) / 8);
    if (socket.interval < input_.interval_min) {
        input_.interval_min = socket.interval;
        period_ = std::min(period_, affordable(socket.interval));
    }
    if (period_ > Time() && now >= next_read_)
        next_read_ = now + period_ - (now + wall_offset_) % period_;
}

void InputLinger::on_requests(const Requests& requests) {
    for (std::size_t kind = 0; kind < requests.size(); ++kind)
        input_.requests[kind] += requests[kind];
}

InputLinger::Time InputLinger::period_for(const Input& input, Time passed, bool syncs) const {
    Time sum{};
    int64_t all = 0;
    int64_t publishes = 0;  // that are worth a wait
    int64_t connects = 0;   // likewise
    for (std::size_t at = 0; at < input.requests.size(); ++at) {
        const auto request = static_cast<Request>(at);
        const Time each = worth(request, syncs);
        sum += each * input.requests[at];
        all += input.requests[at];
        if (each > Time())
            (request == Request::Connect ? connects : publishes) += input.requests[at];
    }
    if (all == 0) return {};
    const Time nearest_step = round_down(sum / all * 4 / 3);
    const Time period = std::min(nearest_step, affordable(input.interval_min));
    // A device that connects to publish once waits for each answer, and so counts once. Requests
    // that were read together share a batch without a wait.
    const int64_t batches = std::min(std::max(publishes, connects), input.ready);
    return period * batches >= passed * kRequestsPerPeriodMin ? period : Time();
}

// Clients that shorten the period are better served if a worker waits for its previous commit.
void InputLinger::update_cadence(uint8_t interval, Time now) const {
    const bool rare = affordable(interval) >= worth(Request::Qos1, true);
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
    const uint64_t before = log_requests_;
    if (options_.cadence != nullptr) log_requests_ = options_.cadence->requests();
    // Fewer mean that little is committed, or that a slow disk makes large batches anyway.
    const bool syncs =
        2 * worth(Request::Qos1, true) * static_cast<int64_t>(log_requests_ - before) >= passed;
    period_ = period_for(input, passed, syncs);
    // Other nodes may sync what this one reads. That lengthens a wait, but does not start one.
    if (period_ > Time() && !options_.standalone) period_ = period_for(input, passed, true);
    wall_offset_ = wall_offset;
    if (options_.cadence == nullptr) return;
    if (!options_.cadence->lingers()) period_ = {};
    update_cadence(input.interval_min, now);
}

}  // namespace quorate::broker
