// The keys `to` and `modbus` of a connector.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "broker/connector/definition/section.h"
#include "broker/connector/gateway/point_table.h"
#include "broker/connector/modbus/point.h"
#include "broker/connector/modbus/request.h"

namespace quorate::broker::connector::modbus {

struct DeviceAddress {
    std::string host;  // a name, or an IP address without brackets
    uint16_t port = 502;
    Milliseconds timeout{1000};  // for connecting, and for each answer
    Milliseconds connect_delay{0};
    bool shared = true;
    Framing framing = Framing::Tcp;
};

struct DeviceSettings {
    DeviceAddress address;
    std::string to;
    Milliseconds every{1000};
    bool retain = false;  // of readings
    std::vector<Point> points;
    Milliseconds repeat{0};
    uint16_t gap_max = 0;  // addresses between two points of one request

    [[nodiscard]] std::set<uint8_t> units() const {
        std::set<uint8_t> out;
        for (const Point& point : points)
            out.insert(point.unit);
        return out;
    }
    [[nodiscard]] gateway::PointTable table() const {
        gateway::PointTable out{.to = to, .retain = retain, .every = every, .repeat = repeat};
        for (const Point& point : points) {
            out.points.push_back({point.name, point.deadband, {}, point.unit});
            if (point.write) out.points.back().max_age = point.write->max_age;
        }
        return out;
    }
};

[[nodiscard]] DeviceSettings read_device_settings(Section& connector);

}  // namespace quorate::broker::connector::modbus
