// The keys `to` and `modbus` of a connector, and the topics that follow from them.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "broker/connector/definition/section.h"
#include "broker/connector/modbus/point.h"

namespace quorate::broker::connector::modbus {

struct DeviceAddress {
    std::string host;  // a name, or an IP address without brackets
    uint16_t port = 502;
    Milliseconds timeout{1000};  // for connecting, and for each answer
    Milliseconds connect_delay{0};
    bool shared = true;
};

struct DeviceSettings {
    DeviceAddress address;
    std::string to;
    Milliseconds every{1000};
    bool retain = false;  // of readings
    std::vector<Point> points;

    [[nodiscard]] std::set<uint8_t> units() const {
        std::set<uint8_t> out;
        for (const Point& point : points)
            out.insert(point.unit);
        return out;
    }
    [[nodiscard]] std::string status_topic() const { return to + "/status"; }
    [[nodiscard]] std::string reading_topic(const Point& point) const {
        return to + "/" + point.name;
    }
    [[nodiscard]] std::string command_filter() const { return to + "/+/set"; }
    [[nodiscard]] std::string result_filter() const { return to + "/+/result"; }
    [[nodiscard]] std::string command_topic(const Point& point) const {
        return reading_topic(point) + "/set";
    }
    [[nodiscard]] std::string result_topic(const Point& point) const {
        return reading_topic(point) + "/result";
    }
};

[[nodiscard]] DeviceSettings read_device_settings(Section& connector);

}  // namespace quorate::broker::connector::modbus
