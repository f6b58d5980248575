#include "broker/connector/gateway/keys.h"

#include <algorithm>

#include <fmt/format.h>

#include "broker/connector/api/listing.h"
#include "broker/connector/gateway/point_table.h"
#include "proto/base/number.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector::gateway {
namespace {

constexpr std::size_t kHostBytesMax = 253;

// ASCII letters, digits and the characters of `others`.
bool is_word(std::string_view text, std::string_view others, std::size_t bytes_max) {
    const auto allowed = [others](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               others.find(c) != std::string_view::npos;
    };
    return !text.empty() && text.size() <= bytes_max && std::ranges::all_of(text, allowed);
}

}  // namespace

std::string read_topic_prefix(Section& connector, bool has_devices) {
    std::string to = connector.text("to");
    if (!mqtt::valid_topic_name(to) || to.starts_with('$') || to.ends_with('/')) {
        connector.fail("to",
                       "to must be a topic such as plant/press, without wildcards, a leading $ or "
                       "a trailing /");
    }
    const std::string name(kPointNameBytesMax, 'x');
    const PointTable longest{to, {{has_devices ? name + "/" + name : name}}};
    if (!mqtt::within_limits(longest.result_topic(0), {}))
        connector.fail("to", "to is too long or has too many levels for the topics below it");
    return to;
}

std::string read_level_name(Section& section, std::string_view of) {
    std::string name = section.text("name");
    if (!is_point_name(name)) {
        section.fail("name", fmt::format("the name of a {} has 1 to 64 letters, digits, '.', '_' "
                                         "or '-', in at most 64 bytes",
                                         of));
    }
    if (name == "status") section.fail("name", "the name status is taken by the status topic");
    return name;
}

Milliseconds read_repeat(Section& kind) {
    using namespace std::chrono_literals;
    return kind.has("repeat") ? kind.duration("repeat", {1s, 24h}) : 0ms;
}

double read_deadband(Section& point) {
    const double deadband = point.real("deadband", 0);
    if (deadband < 0) point.fail("deadband", "deadband must not be negative");
    return deadband;
}

WriteLimits read_write_limits(Section& write, bool numeric) {
    using namespace std::chrono_literals;
    WriteLimits limits;
    limits.max_age = write.duration("max_age", {10ms, 24h});
    if (!numeric) return limits;
    limits.min = write.real("min", limits.min);
    limits.max = write.real("max", limits.max);
    if (limits.min > limits.max) write.fail("min", "min must not be above max");
    return limits;
}

bool parse_host_port(std::string_view text, std::string& host, uint16_t& port) {
    const bool bracketed = text.starts_with('[');
    if (bracketed) text.remove_prefix(1);
    const std::size_t end = text.find(bracketed ? ']' : ':');
    if (bracketed && end == std::string_view::npos) return false;
    host = text.substr(0, end);
    if (!is_word(host, bracketed ? ":.%_-" : "._-", kHostBytesMax)) return false;
    text.remove_prefix(host.size() + (bracketed ? 1 : 0));
    if (text.empty()) return true;
    return text[0] == ':' && read_number(text.substr(1), port) && port != 0;
}

std::string host_port_text(const std::string& host, uint16_t port) {
    if (host.find(':') == std::string::npos) return fmt::format("{}:{}", host, port);
    return fmt::format("[{}]:{}", host, port);
}

}  // namespace quorate::broker::connector::gateway
