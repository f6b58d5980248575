#include "broker/connector/modbus/poller.h"

#include "broker/connector/modbus/payloads.h"

namespace quorate::broker::connector::modbus {
namespace {

bool differs(const Point& point, const Result<PointValue>& a, const Result<PointValue>& b) {
    if (a.ok() != b.ok()) return true;
    return a.ok() ? beyond_deadband(point, *a, *b) : a.error().message != b.error().message;
}

}  // namespace

Poller::Poller(const DeviceSettings& device, Schedule& schedule, Outlet& outlet, Reporter& reporter)
    : device_(device),
      schedule_(schedule),
      outlet_(outlet),
      reporter_(reporter),
      states_(device.points.size()) {}

Request Poller::next(Now now) {
    if (const UnitReader& unit = schedule_.next_unit(); unit.held_up(now.steady)) {
        for (const std::size_t point : unit.points()) {
            PointState& state = states_[point];
            if (state.published && state.published->ok()) state = {};
        }
    }
    return schedule_.next(now.steady);
}

void Poller::on_reply(Now now, const Reply& reply) {
    for (const Reading& reading : schedule_.on_reply(now.steady, reply)) {
        if (publish_if_changed(now, reading) && !reading.value.ok()) {
            reporter_.warn("cannot read the point " + device_.points[reading.point].name + ": " +
                           reading.value.error().message);
        }
    }
}

void Poller::on_device_lost(Now now, std::string_view cause) {
    for (const Reading& reading : schedule_.on_unreachable(now.steady, cause))
        publish_if_changed(now, reading);
}

void Poller::on_refused(const Outlet::RefusedReading& refused) {
    PointState& state = states_[refused.point];
    state.gap = true;
    if (!refused.permanent) state.published.reset();
}

bool Poller::publish_if_changed(Now now, const Reading& reading) {
    const Point& point = device_.points[reading.point];
    PointState& state = states_[reading.point];
    state.gap = state.gap || reading.delayed;
    if (state.published && !differs(point, *state.published, reading.value)) return false;
    outlet_.publish_reading(reading.point, device_.reading_topic(point),
                            reading_payload(reading.value, now.wall, state.gap), device_.retain);
    state = {reading.value, !reading.value.ok()};
    return true;
}

}  // namespace quorate::broker::connector::modbus
