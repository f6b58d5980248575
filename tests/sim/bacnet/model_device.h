// A BACnet device for the simulation. Each value says which object was read, and when.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/bacnet/values.h"

namespace quorate::sim {

namespace bacnet = broker::connector::bacnet;

struct SentRequest {
    bacnet::Request request;
    uint8_t invoke_id = 0;
};
[[nodiscard]] SentRequest parse_bacnet_request(std::string_view datagram);

struct ModelDevice {
    static constexpr uint32_t kSilentObject = 7;
    static constexpr uint32_t kMissingObject = 6;
    // It refuses to write their multiples.
    static constexpr uint32_t kRefusedValue = 5;

    uint32_t instance = 0;  // below 32
    bacnet::Route route{};
    bool multiple = true;  // it has ReadPropertyMultiple
    uint32_t max_apdu = 1476;

    [[nodiscard]] static uint64_t value_of(uint32_t device, uint32_t object, int64_t ms) {
        return static_cast<uint64_t>(ms) << 8U | device << 3U | object;
    }
    // The datagram. None: it stays silent.
    [[nodiscard]] std::optional<std::string> answer(const SentRequest& sent, int64_t ms) const;
};

}  // namespace quorate::sim
