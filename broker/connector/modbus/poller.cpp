#include "broker/connector/modbus/poller.h"

namespace quorate::broker::connector::modbus {

Poller::Poller(const DeviceSettings& device, Schedule& schedule, gateway::Readings& readings,
               Reporter& reporter)
    : device_(device), schedule_(schedule), readings_(readings), reporter_(reporter) {}

Request Poller::next(Now now) {
    if (const UnitReader& unit = schedule_.next_unit(); unit.held_up(now.steady)) {
        for (const std::size_t point : unit.points())
            readings_.restart(point);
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

bool Poller::publish_if_changed(Now now, const Reading& reading) {
    if (reading.value.ok()) readings_.on_polled(now.steady, reading.point);
    if (reading.delayed) readings_.mark_gap(reading.point);
    return readings_.offer(reading.point, {reading.value, now.wall});
}

}  // namespace quorate::broker::connector::modbus
