#include "broker/connector/modbus/device_settings.h"

#include <array>
#include <initializer_list>
#include <set>

#include "broker/connector/gateway/keys.h"

namespace quorate::broker::connector::modbus {
namespace {

DeviceAddress read_address(Section& device) {
    using namespace std::chrono_literals;
    DeviceAddress out;
    if (!gateway::parse_host_port(device.text("address"), out.host, out.port))
        device.fail("address", "address must be HOST, HOST:PORT or [IPV6]:PORT");
    out.timeout = device.duration("timeout", {10ms, 30s}, out.timeout);
    out.connect_delay = device.duration("connect_delay", {0ms, 30s}, out.connect_delay);
    out.shared = device.flag("shared", out.shared);
    out.framing = static_cast<Framing>(device.choice("framing", {"tcp", "rtu"}, 0));
    // The answer to an earlier holder's request may still come, and RTU cannot tell it from ours.
    if (out.framing == Framing::Rtu && !device.has("connect_delay"))
        out.connect_delay = out.timeout;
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

void refuse_keys(Section& section, std::initializer_list<const char*> keys, const char* cause) {
    for (const char* key : keys) {
        if (section.has(key)) section.fail(key, std::string(key) + " " + cause);
    }
}

void read_bits(Section& section, Point& point) {
    if (!section.has("bit")) return refuse_keys(section, {"bits"}, "needs bit, the lowest of them");
    if (point.type != Type::Uint16)
        section.fail("type", "bit is for one register, so type must be uint16 or left out");
    point.first_bit = static_cast<uint8_t>(section.number("bit", {0, 15}));
    point.bits = static_cast<uint8_t>(section.number("bits", {1, 16}, 1));
    if (point.first_bit + point.bits > 16) section.fail("bits", "the bits end beyond bit 15");
    if (!section.has("bits")) point.type = Type::Bit;
}

void read_layout(Section& section, Point& point) {
    const std::size_t type = section.choice(
        "type",
        {"uint16", "int16", "uint32", "int32", "uint64", "int64", "float32", "float64", "string"},
        0);
    point.type =
        type > static_cast<std::size_t>(Type::Float64) ? Type::String : static_cast<Type>(type);
    if (point.type == Type::String) {
        point.registers =
            static_cast<uint16_t>(section.number("registers", {1, kReadRegistersMax}));
    } else {
        refuse_keys(section, {"registers"}, "is for strings");
    }
    read_bits(section, point);
    point.low_byte_first = section.choice("bytes", {"high_first", "low_first"}, 0) == 1;
    if (width_of(point.type) == 1) {
        refuse_keys(section, {"words"}, "is for 32-bit and 64-bit types");
    } else if (section.has("words")) {
        point.low_word_first = section.choice("words", {"high_first", "low_first"}) == 1;
    } else {
        section.fail("type", "this type needs words: high_first or low_first");
    }
    if (point.address + width_of(point) - 1 > UINT16_MAX)
        section.fail(key_of(point.table), "the point ends beyond address 65535");
}

void read_format(Section& section, Point& point) {
    if (holds_bits(point.table)) {
        point.type = Type::Bit;
        return refuse_keys(
            section,
            {"type", "words", "bytes", "bit", "bits", "registers", "scale", "offset", "deadband"},
            "is for registers only");
    }
    read_layout(section, point);
    if (point.type == Type::Bit || point.type == Type::String)
        return refuse_keys(section, {"scale", "offset", "deadband"}, "is for numbers only");
    point.scale = section.real("scale", 1);
    if (point.scale == 0) section.fail("scale", "scale must not be 0");
    point.offset = section.real("offset", 0);
    point.deadband = gateway::read_deadband(section);
}

WriteFunction read_write_function(Section& write, const Point& point) {
    using enum WriteFunction;
    const auto pick = [&write](std::initializer_list<std::string_view> names,
                               std::array<WriteFunction, 3> functions) {
        return functions[write.choice("function", names, 0)];
    };
    if (point.table == Table::Coil) return pick({"5", "15"}, {Coil, Coils});
    if (point.bits > 0) return pick({"22", "6", "16"}, {Mask, Register, Registers});
    if (width_of(point) == 1) return pick({"6", "16"}, {Register, Registers});
    return pick({"16"}, {Registers});
}

WriteRule read_write_rule(Section& section, const Point& point) {
    if (point.table == Table::Input || point.table == Table::Discrete)
        section.fail("write", "only holding registers and coils can be written");
    if (width_of(point) > kWriteRegistersMax)
        section.fail("write", "at most 123 registers can be written");
    Section write = section.section("write");
    const bool numeric = point.type != Type::Bit && point.type != Type::String;
    return {gateway::read_write_limits(write, numeric), read_write_function(write, point)};
}

Point read_point(Section& section, uint64_t unit) {
    Point point;
    point.name = gateway::read_level_name(section, "point");
    point.unit = static_cast<uint8_t>(section.number("unit", {0, UINT8_MAX}, unit));
    read_location(section, point);
    read_format(section, point);
    if (section.has("write")) point.write = read_write_rule(section, point);
    return point;
}

}  // namespace

DeviceSettings read_device_settings(Section& connector) {
    using namespace std::chrono_literals;
    DeviceSettings out;
    out.to = gateway::read_topic_prefix(connector);
    Section device = connector.section("modbus");
    out.address = read_address(device);
    out.every = device.duration("every", {10ms, 24h}, out.every);
    out.retain = device.flag("retain", false);
    out.repeat = gateway::read_repeat(device);
    out.gap_max = static_cast<uint16_t>(device.number("max_gap", {0, 2000}, 0));
    const uint64_t unit = device.number("unit", {0, UINT8_MAX}, 1);
    std::set<std::string> names;
    for (Section& each : device.sections("points")) {
        const Point& point = out.points.emplace_back(read_point(each, unit));
        if (!names.insert(point.name).second) each.fail("name", "two points have this name");
        if (point.unit == 0 && out.address.framing == Framing::Rtu)
            each.fail("unit", "with framing: rtu, unit 0 is a broadcast, which no device answers");
    }
    if (out.points.empty() || out.points.size() > gateway::kPointsMax)
        device.fail("points", "points must list from 1 to 5000 points");
    return out;
}

}  // namespace quorate::broker::connector::modbus
