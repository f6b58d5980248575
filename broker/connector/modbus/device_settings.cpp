#include "broker/connector/modbus/device_settings.h"

#include <algorithm>
#include <set>

#include "proto/base/number.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector::modbus {
namespace {

constexpr std::size_t kPointsMax = 2000;
constexpr std::size_t kNameBytesMax = 64;
constexpr std::size_t kHostBytesMax = 253;

// ASCII letters, digits and the characters of `others`.
bool is_word(std::string_view text, std::string_view others, std::size_t bytes_max) {
    const auto allowed = [others](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               others.find(c) != std::string_view::npos;
    };
    return !text.empty() && text.size() <= bytes_max && std::ranges::all_of(text, allowed);
}

bool parse_address(std::string_view text, DeviceAddress& out) {
    const bool bracketed = text.starts_with('[');
    if (bracketed) text.remove_prefix(1);
    const std::size_t end = text.find(bracketed ? ']' : ':');
    if (bracketed && end == std::string_view::npos) return false;
    out.host = text.substr(0, end);
    if (!is_word(out.host, bracketed ? ":.%_-" : "._-", kHostBytesMax)) return false;
    text.remove_prefix(out.host.size() + (bracketed ? 1 : 0));
    if (text.empty()) return true;
    return text[0] == ':' && read_number(text.substr(1), out.port) && out.port != 0;
}

DeviceAddress read_address(Section& device) {
    using namespace std::chrono_literals;
    constexpr uint8_t kLastSerialUnit = 247;
    DeviceAddress out;
    if (!parse_address(device.text("address"), out))
        device.fail("address", "address must be HOST, HOST:PORT or [IPV6]:PORT");
    out.unit = static_cast<uint8_t>(device.number("unit", {0, UINT8_MAX}, out.unit));
    if (out.unit > kLastSerialUnit && out.unit != UINT8_MAX)
        device.fail("unit", "unit must be from 0 to 247, or 255");
    out.timeout = device.duration("timeout", {10ms, 30s}, out.timeout);
    return out;
}

void read_location(Section& section, Point& point) {
    int found = 0;
    for (const Table table : {Table::Holding, Table::Input, Table::Coil, Table::Discrete}) {
        if (!section.has(key_of(table))) continue;
        point.table = table;
        point.address = static_cast<uint16_t>(section.number(key_of(table), {0, UINT16_MAX}));
        ++found;
    }
    if (found != 1)
        section.fail("name", "a point needs exactly one of holding, input, coil and discrete");
}

void read_format(Section& section, Point& point) {
    if (holds_bits(point.table)) {
        point.type = Type::Bit;
        for (const char* key : {"type", "words", "scale", "offset", "deadband"}) {
            if (section.has(key)) section.fail(key, std::string(key) + " is for registers only");
        }
        return;
    }
    point.type = static_cast<Type>(section.choice(
        "type", {"uint16", "int16", "uint32", "int32", "uint64", "int64", "float32", "float64"},
        0));
    if (width_of(point.type) == 1) {
        if (section.has("words")) section.fail("words", "words is for 32-bit and 64-bit types");
    } else if (section.has("words")) {
        point.low_word_first = section.choice("words", {"high_first", "low_first"}) == 1;
    } else {
        section.fail("type", "this type needs words: high_first or low_first");
    }
    if (point.address + width_of(point.type) - 1 > UINT16_MAX)
        section.fail(key_of(point.table), "the point ends beyond address 65535");
    point.scale = section.real("scale", 1);
    if (point.scale == 0) section.fail("scale", "scale must not be 0");
    point.offset = section.real("offset", 0);
    point.deadband = section.real("deadband", 0);
    if (point.deadband < 0) section.fail("deadband", "deadband must not be negative");
}

WriteRule read_write_rule(Section& section, const Point& point) {
    using namespace std::chrono_literals;
    if (point.table == Table::Input || point.table == Table::Discrete)
        section.fail("write", "only holding registers and coils can be written");
    Section write = section.section("write");
    WriteRule rule;
    rule.max_age = write.duration("max_age", {10ms, 24h});
    if (point.type == Type::Bit) return rule;
    rule.min = write.real("min", rule.min);
    rule.max = write.real("max", rule.max);
    if (rule.min > rule.max) write.fail("min", "min must not be above max");
    return rule;
}

Point read_point(Section& section) {
    Point point;
    point.name = section.text("name");
    if (!is_word(point.name, "._-", kNameBytesMax))
        section.fail("name", "the name of a point has 1 to 64 letters, digits, '.', '_' or '-'");
    if (point.name == "status")
        section.fail("name", "the name status is taken by the status topic");
    read_location(section, point);
    read_format(section, point);
    if (section.has("write")) point.write = read_write_rule(section, point);
    return point;
}

}  // namespace

DeviceSettings read_device_settings(Section& connector) {
    using namespace std::chrono_literals;
    DeviceSettings out;
    out.to = connector.text("to");
    if (!mqtt::valid_topic_name(out.to) || out.to.starts_with('$') || out.to.ends_with('/')) {
        connector.fail("to",
                       "to must be a topic such as plant/press, without wildcards, a leading $ or "
                       "a trailing /");
    }
    if (!mqtt::within_limits(out.result_topic({std::string(kNameBytesMax, 'x')}), {}))
        connector.fail("to", "to is too long or has too many levels for the topics below it");
    Section device = connector.section("modbus");
    out.address = read_address(device);
    out.every = device.duration("every", {10ms, 24h}, out.every);
    out.retain = device.flag("retain", false);
    std::set<std::string> names;
    for (Section& each : device.sections("points")) {
        const Point& point = out.points.emplace_back(read_point(each));
        if (!names.insert(point.name).second) each.fail("name", "two points have this name");
    }
    if (out.points.empty() || out.points.size() > kPointsMax)
        device.fail("points", "points must list from 1 to 2000 points");
    return out;
}

}  // namespace quorate::broker::connector::modbus
