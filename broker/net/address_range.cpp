#include "broker/net/address_range.h"

#include <algorithm>

#include <arpa/inet.h>

#include "proto/base/assert.h"
#include "proto/base/number.h"

namespace quorate::broker {
namespace {

using Family = PeerAddress::Family;

// ::ffff:0:0/96, which clients' addresses never are: they are unmapped when they are accepted.
AddressRange unmapped(const AddressRange& range) {
    constexpr std::array<uint8_t, 12> kPrefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF};
    const auto& bytes = range.first.bytes;
    if (range.bits < 96 || !std::equal(kPrefix.begin(), kPrefix.end(), bytes.begin())) return range;
    AddressRange out;
    out.first.family = Family::V4;
    std::copy(bytes.begin() + kPrefix.size(), bytes.end(), out.first.bytes.begin());
    out.bits = range.bits - 96;
    return out;
}

}  // namespace

std::optional<AddressRange> AddressRange::parse(std::string_view text) {
    const std::size_t slash = text.find('/');
    const std::string address(text.substr(0, slash));
    AddressRange range;
    if (::inet_pton(AF_INET, address.c_str(), range.first.bytes.data()) == 1) {
        range.first.family = Family::V4;
        range.bits = 32;
    } else if (::inet_pton(AF_INET6, address.c_str(), range.first.bytes.data()) == 1) {
        range.first.family = Family::V6;
        range.bits = 128;
    } else {
        return std::nullopt;
    }
    if (slash != std::string_view::npos) {
        uint32_t bits = 0;
        if (!read_number(text.substr(slash + 1), bits) || bits > range.bits) return std::nullopt;
        range.bits = bits;
    }
    PeerAddress cut = range.first;
    for (std::size_t i = 0; i < cut.bytes.size() * 8; ++i) {
        if (i >= range.bits) cut.bytes[i / 8] &= static_cast<uint8_t>(~(0x80U >> (i % 8)));
    }
    if (cut != range.first) return std::nullopt;
    return unmapped(range);
}

bool AddressRange::holds(const PeerAddress& address) const {
    if (address.family != first.family) return false;
    const std::size_t whole = bits / 8;
    if (!std::equal(first.bytes.begin(), first.bytes.begin() + static_cast<std::ptrdiff_t>(whole),
                    address.bytes.begin())) {
        return false;
    }
    if (bits % 8 == 0) return true;
    const auto mask = static_cast<uint8_t>(0xFF00U >> (bits % 8));
    return (address.bytes[whole] & mask) == first.bytes[whole];
}

AllowList::AllowList(std::span<const std::string> ranges) {
    for (const std::string& text : ranges) {
        const std::optional<AddressRange> range = AddressRange::parse(text);
        ASSERT(range.has_value(), "the configuration was checked");
        ranges_.push_back(*range);
    }
}

bool AllowList::holds(const PeerAddress& address) const {
    return std::ranges::any_of(ranges_,
                               [&](const AddressRange& range) { return range.holds(address); });
}

}  // namespace quorate::broker
