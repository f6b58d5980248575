// Reads the start of a PUBLISH that is too large or invalid, for its dead letter. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "proto/mqtt/decoder.h"

namespace quorate::broker::connector::bridge {

inline constexpr std::size_t kPayloadStartBytes = 1024;

// `body` is what has arrived of the `size` bytes behind the fixed header. Nothing: more must
// arrive. The result has no properties, and what the packet lacks is empty or 0.
[[nodiscard]] inline std::optional<mqtt::PublishView> read_publish_start(
    mqtt::ProtocolVersion version, uint8_t flags, std::string_view body, std::size_t size) {
    // Enough for any topic. Behind longer properties the payload is left out.
    constexpr std::size_t kAwaitedBytesMax = (std::size_t{66} << 10U) + kPayloadStartBytes;
    if (body.size() < std::min(size, kAwaitedBytesMax)) return std::nullopt;
    body = body.substr(0, size);
    const auto take = [&body](std::size_t bytes) {
        const std::string_view taken = body.substr(0, bytes);
        body.remove_prefix(taken.size());
        return taken.size() == bytes ? taken : std::string_view();
    };
    const auto number = [&take](std::size_t bytes) {
        std::size_t value = 0;
        for (const char each : take(bytes))
            value = value << 8U | static_cast<uint8_t>(each);
        return value;
    };
    mqtt::PublishView out;
    out.qos = static_cast<mqtt::QoS>(flags >> 1U & 3U);
    out.retain = (flags & 1U) != 0;
    out.topic = take(number(2));
    if (out.qos != mqtt::QoS::AtMostOnce)
        out.packet_id = PacketId(static_cast<uint16_t>(number(2)));
    std::size_t properties = 0;
    for (unsigned shift = 0; version == mqtt::ProtocolVersion::V5 && shift < 28; shift += 7) {
        const std::size_t digit = number(1);
        properties |= (digit & 0x7FU) << shift;
        if (digit < 0x80U) break;
    }
    (void)take(properties);
    out.payload = body.substr(0, kPayloadStartBytes);
    return out;
}

}  // namespace quorate::broker::connector::bridge
