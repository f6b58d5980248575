// What every gateway knows of its points, whatever its protocol, and the topics that follow.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/gateway/clock.h"

namespace quorate::broker::connector::gateway {

struct PointInfo {
    std::string path;  // its topic below `to`: POINT, or DEVICE/POINT
    double deadband = 0;
    std::optional<Milliseconds> max_age{};  // of a command; none: it is read-only
    std::size_t device = 0;                 // the commands of one keep their order
};

struct PointTable {
    std::string to;
    std::vector<PointInfo> points{};
    bool retain = false;       // of readings
    bool has_devices = false;  // in the paths
    bool takes_null = false;   // as the value of a command
    Milliseconds every{0};     // the period, if the points are polled
    Milliseconds repeat{0};    // of readings that do not change; 0: never

    [[nodiscard]] std::string status_topic() const { return to + "/status"; }
    [[nodiscard]] std::string reading_topic(std::size_t point) const {
        return to + "/" + points[point].path;
    }
    [[nodiscard]] std::string command_topic(std::size_t point) const {
        return reading_topic(point) + "/set";
    }
    [[nodiscard]] std::string result_topic(std::size_t point) const {
        return reading_topic(point) + "/result";
    }
    [[nodiscard]] std::string reading_filter() const { return to + (has_devices ? "/+/+" : "/+"); }
    [[nodiscard]] std::string command_filter() const { return reading_filter() + "/set"; }
    [[nodiscard]] std::string result_filter() const { return reading_filter() + "/result"; }
};

}  // namespace quorate::broker::connector::gateway
