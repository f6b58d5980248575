#include "broker/connector/bacnet/site.h"

#include <array>
#include <set>
#include <utility>

#include <arpa/inet.h>

#include <fmt/format.h>

#include "broker/connector/gateway/keys.h"
#include "proto/base/hex.h"

namespace quorate::broker::connector::bacnet {
namespace {

WriteRule read_write_rule(Section& write, const Reference& reference) {
    using enum DataType;
    WriteRule rule;
    if (const std::optional<DataType> known = type_of(reference)) {
        write.refuse("type", "type follows from the object and the property; leave it out");
        rule.type = *known;
    } else {
        constexpr std::array kTypes{Real,       Double,  Unsigned,       Signed,
                                    Enumerated, Boolean, CharacterString};
        if (!write.has("type"))
            write.fail("type", "the data type of this property is not known; set write.type");
        rule.type = kTypes[write.choice(
            "type", {"real", "double", "unsigned", "integer", "enumerated", "boolean", "string"})];
    }
    const bool numeric = rule.type != Boolean && rule.type != CharacterString;
    rule.limits = gateway::read_write_limits(write, numeric && !is_binary(reference));
    rule.priority = static_cast<uint8_t>(write.number("priority", {7, 16}));
    return rule;
}

Point read_point(Section& section) {
    Point point;
    const std::optional<ObjectId> object = parse_object(section.text("object"));
    if (!object) {
        section.fail("object",
                     "object must be TYPE:INSTANCE, such as analog-input:1, with a known type or "
                     "its number, and an instance from 0 to 4194302");
    }
    const auto property = parse_property(section.text("property", "present-value"));
    if (!property) {
        section.fail("property",
                     "property must be a known name such as present-value, or a number");
    } else if (property == Property::All || property == Property::Required ||
               property == Property::Optional) {
        section.fail("property", "this number stands for several properties; name one");
    }
    point.reference = {object.value_or(ObjectId{}), property.value_or(Property::PresentValue)};
    if (section.has("write")) {
        Section write = section.section("write");
        point.write = read_write_rule(write, point.reference);
    }
    return point;
}

Route read_route(Section& device) {
    constexpr std::size_t kMacBytesMax = 7;
    if (!device.has("network") && !device.has("mac")) return {};
    Route route{static_cast<uint16_t>(device.number("network", {1, 65534}))};
    std::string digits = device.text("mac");
    std::erase(digits, ':');
    route.mac = decode_hex(digits).value_or("");
    if (route.mac.empty() || route.mac.size() > kMacBytesMax) {
        device.fail("mac",
                    "mac must be 1 to 7 bytes of two hexadecimal digits each, such as \"0c\" for "
                    "MS/TP station 12");
    }
    if (route.mac == "\xff") device.fail("mac", "mac ff is the broadcast address of MS/TP");
    return route;
}

Device read_device(Section& section, bool needs_instance) {
    Device device{gateway::read_level_name(section, "device")};
    const std::string address = section.text("address");
    if (address.starts_with('[') || !gateway::parse_host_port(address, device.host, device.port))
        section.fail("address", "address must be HOST or HOST:PORT, with a name or IPv4 address");
    if (const auto literal = parse_ipv4(device.host); literal && !Endpoint{*literal}.unicast())
        section.fail("address", "address must be that of one device, not a broadcast or a group");
    device.route = read_route(section);
    if (needs_instance || section.has("instance"))
        device.instance = static_cast<uint32_t>(section.number("instance", {0, kAnyInstance - 1}));
    return device;
}

// Of the last device.
void read_points(Section& section, Site& site) {
    Device& device = site.devices.back();
    std::set<std::string> names;
    for (Section& each : section.sections("points")) {
        const std::string name = gateway::read_level_name(each, "point");
        if (!names.insert(name).second)
            each.fail("name", "two points of the device have this name");
        device.points.push_back(site.points.size());
        const Point& point = site.points.emplace_back(read_point(each));
        gateway::PointInfo info{device.name + "/" + name, gateway::read_deadband(each)};
        if (point.write) info.max_age = point.write->limits.max_age;
        info.device = site.devices.size() - 1;
        site.table.points.push_back(std::move(info));
    }
}

Endpoint read_bind(Section& bacnet) {
    Endpoint bind;
    std::string host;
    const bool parsed = gateway::parse_host_port(bacnet.text("bind", "0.0.0.0"), host, bind.port);
    const std::optional<uint32_t> address = parse_ipv4(host);
    if (!parsed || !address)
        bacnet.fail("bind", "bind must be an IPv4 address, or one with a port: 0.0.0.0:47808");
    bind.address = address.value_or(0);
    return bind;
}

}  // namespace

std::string Device::address_text() const {
    const std::string address = gateway::host_port_text(host, port);
    if (route.network == 0) return address;
    return fmt::format("{} network {} mac {}", address, route.network, encode_hex(route.mac));
}

std::optional<uint32_t> parse_ipv4(const std::string& text) {
    in_addr address{};
    if (::inet_pton(AF_INET, text.c_str(), &address) != 1) return std::nullopt;
    return ntohl(address.s_addr);
}

Site read_site(Section& connector, const Settings& settings) {
    using namespace std::chrono_literals;
    Site site{{gateway::read_topic_prefix(connector, true)}};
    site.table.has_devices = true;
    site.table.takes_null = true;
    Section bacnet = connector.section("bacnet");
    site.bind = read_bind(bacnet);
    site.every = bacnet.duration("every", {10ms, 24h}, site.every);
    site.timeout = bacnet.duration("timeout", {10ms, 30s}, site.timeout);
    site.retries = static_cast<uint32_t>(bacnet.number("retries", {0, 10}, site.retries));
    site.table.retain = bacnet.flag("retain", false);
    site.table.every = site.every;
    site.table.repeat = gateway::read_repeat(bacnet);
    std::set<std::string> names;
    for (Section& each : bacnet.sections("devices")) {
        const Device& device = site.devices.emplace_back(read_device(each, settings.needs_points));
        if (!names.insert(device.name).second) each.fail("name", "two devices have this name");
        read_points(each, site);
        if (settings.needs_points && device.points.empty())
            each.fail("points", "a device needs points; `quoratectl connector browse` lists them");
    }
    if (site.devices.empty() || site.devices.size() > kDevicesMax)
        bacnet.fail("devices", "devices must list from 1 to 256 devices");
    if (site.points.size() > gateway::kPointsMax)
        bacnet.fail("devices", "the devices have more than 5000 points; use several connectors");
    return site;
}

}  // namespace quorate::broker::connector::bacnet
