// The keys that the definitions of all gateways have.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/connector/definition/section.h"
#include "broker/connector/gateway/point_value.h"

namespace quorate::broker::connector::gateway {

inline constexpr std::size_t kPointsMax = 5000;

// The key `to`, which has to leave room for the topics of a PointTable.
[[nodiscard]] std::string read_topic_prefix(Section& connector, bool has_devices = false);
// The key `name`, which is a level of a topic. `of` is "point" or "device".
[[nodiscard]] std::string read_level_name(Section& section, std::string_view of);
// The key `repeat`; see PointTable.
[[nodiscard]] Milliseconds read_repeat(Section& kind);
[[nodiscard]] double read_deadband(Section& point);
// `max_age` and, if `numeric`, `min` and `max`.
[[nodiscard]] WriteLimits read_write_limits(Section& write, bool numeric);

// HOST, HOST:PORT or [IPV6]:PORT. `host` has no brackets, and `port` stays if the text has none.
[[nodiscard]] bool parse_host_port(std::string_view text, std::string& host, uint16_t& port);
[[nodiscard]] std::string host_port_text(const std::string& host, uint16_t port);

}  // namespace quorate::broker::connector::gateway
