// Ranges of IP addresses, for access rules, bans and a listener's `allow_from`.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/net/address.h"

namespace quorate::broker {

// Addresses with the same first bits: "10.0.0.0/8", "2001:db8::/32", "192.0.2.1".
struct AddressRange {
    PeerAddress first;
    uint32_t bits = 0;

    // Nothing when it is not an address, or has bits set beyond the prefix. IPv4-mapped addresses
    // are IPv4.
    [[nodiscard]] static std::optional<AddressRange> parse(std::string_view text);
    [[nodiscard]] bool holds(const PeerAddress& address) const;
};

// Why a connection failed whose PROXY header named an address outside `allow_from`.
inline constexpr std::string_view kProxiedAddressRefused = "the address is not in allow_from";

// The addresses that a listener serves. Thread: any; immutable.
class AllowList {
  public:
    // Requires: AddressRange::parse() accepts each.
    explicit AllowList(std::span<const std::string> ranges);

    [[nodiscard]] bool holds(const PeerAddress& address) const;

  private:
    std::vector<AddressRange> ranges_;
};

}  // namespace quorate::broker
