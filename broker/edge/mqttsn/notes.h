// What one connection has learnt about its client, for the session's next connections.
//
// The session's shard stores the bytes; see docs/formats.md. They only hold hints, so bytes that
// cannot be read count as none. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker::mqttsn {

// The requests of the gateway. The values are stored.
enum class Asked : uint8_t { Register, Publish, Release };

// About the latest request of one kind, until it is answered.
struct Unanswered {
    uint32_t subject = 0;   // a hash of the request
    uint16_t ignored = 0;   // transmissions, while the client was in reach
    uint16_t proved = 0;    // of those, the ones whose probe was answered
    uint16_t visits = 0;    // wake-ups and short connections that ended without the answer
    uint16_t given_up = 0;  // the size of the smallest such request that was given up; 0: none
    bool operator==(const Unanswered&) const = default;
};

using UnansweredByKind = std::array<Unanswered, 3>;

struct Notes {
    UnansweredByKind unanswered{};
    std::vector<uint16_t> known_topics{};  // IDs
    bool operator==(const Notes&) const = default;
};

// Never empty. IDs that exceed GatewayTransport::kNotesBytesMax are left out.
[[nodiscard]] std::string encode_notes(const Notes& notes);
[[nodiscard]] std::optional<Notes> decode_notes(std::string_view bytes);

}  // namespace quorate::broker::mqttsn
