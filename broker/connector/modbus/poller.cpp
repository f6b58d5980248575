#include "broker/connector/modbus/poller.h"

#include <algorithm>

#include "broker/connector/modbus/payloads.h"

namespace quorate::broker::connector::modbus {
namespace {

// A shorter delay is jitter, also when the period is shorter still.
constexpr Milliseconds kGapMin{1000};

bool differs(const Point& point, const Result<PointValue>& a, const Result<PointValue>& b) {
    if (a.ok() != b.ok()) return true;
    return a.ok() ? beyond_deadband(point, *a, *b) : a.error().message != b.error().message;
}

}  // namespace

Poller::Poller(const DeviceSettings& device, Outlet& outlet, Reporter& reporter)
    : device_(device), outlet_(outlet), reporter_(reporter), states_(device.points.size()) {}

const Request& Poller::next(Now now) {
    const Milliseconds late = now.steady - due_;
    // After a loss the delay is the back-off, and every point has its gap flag already.
    if (!lost_ && late > std::max(device_.every, kGapMin)) std::ranges::fill(states_, PointState{});
    if (!cycle_) {
        cycle_.emplace(device_.points);
        cycle_start_ = late < std::min(device_.every, kGapMin) ? due_ : now.steady;
    }
    return cycle_->request();
}

void Poller::on_reply(Now now, const Reply& reply) {
    lost_ = false;
    for (const Reading& reading : cycle_->on_reply(reply)) {
        if (publish_if_changed(now, reading) && !reading.value.ok()) {
            reporter_.warn("cannot read the point " + device_.points[reading.point].name + ": " +
                           reading.value.error().message);
        }
    }
    due_ = now.steady;
    if (!cycle_->done()) return;
    cycle_.reset();
    due_ = std::max(due_, cycle_start_ + device_.every);
}

void Poller::on_device_lost(Now now, std::string_view cause) {
    lost_ = true;
    cycle_.reset();
    due_ = now.steady;
    for (std::size_t point = 0; point < states_.size(); ++point)
        publish_if_changed(now, {point, Error{ErrorCode::Unavailable, std::string(cause)}});
}

void Poller::on_refused(const Outlet::RefusedReading& refused) {
    PointState& state = states_[refused.point];
    state.gap = true;
    if (!refused.permanent) state.published.reset();
}

bool Poller::publish_if_changed(Now now, const Reading& reading) {
    const Point& point = device_.points[reading.point];
    PointState& state = states_[reading.point];
    if (state.published && !differs(point, *state.published, reading.value)) return false;
    outlet_.publish_reading(reading.point, device_.reading_topic(point),
                            reading_payload(reading.value, now.wall, state.gap), device_.retain);
    state = {reading.value, !reading.value.ok()};
    return true;
}

}  // namespace quorate::broker::connector::modbus
