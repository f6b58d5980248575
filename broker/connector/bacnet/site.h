// The devices and points of a BACnet connector, as its definition gives them.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/bacnet/values.h"
#include "broker/connector/definition/driver.h"
#include "broker/connector/gateway/point_table.h"

namespace quorate::broker::connector::bacnet {

inline constexpr std::size_t kDevicesMax = 256;
inline constexpr uint16_t kDefaultPort = 47808;

// IPv4, in host byte order.
struct Endpoint {
    uint32_t address = 0;
    uint16_t port = 0;

    auto operator<=>(const Endpoint&) const = default;
    // A subnet's broadcast address cannot be told from here; the socket refuses that.
    [[nodiscard]] bool unicast() const { return address != 0 && address < 0xe000'0000; }
};

struct Point {
    Reference reference;
    std::optional<WriteRule> write{};
};

struct Device {
    std::string name;
    std::string host{};
    uint16_t port = kDefaultPort;
    Route route{};
    uint32_t instance = kAnyInstance;  // only a test or a browse may leave it open
    std::vector<std::size_t> points{};

    [[nodiscard]] Reference identifier() const {
        return {{ObjectType::Device, instance}, Property::ObjectIdentifier};
    }
    [[nodiscard]] std::string address_text() const;
};

struct Site {
    gateway::PointTable table;
    std::vector<Point> points{};  // as in `table`
    std::vector<Device> devices{};
    Endpoint bind{};
    Milliseconds every{10'000};
    Milliseconds timeout{3'000};
    uint32_t retries = 2;
};

// None: it is not an IPv4 address.
[[nodiscard]] std::optional<uint32_t> parse_ipv4(const std::string& text);
[[nodiscard]] Site read_site(Section& connector, const Settings& settings);

}  // namespace quorate::broker::connector::bacnet
