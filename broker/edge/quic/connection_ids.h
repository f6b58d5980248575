// Connection IDs, and the secrets that the loops of one listener share.
//
// An ID of this server is 8 random bytes and the number of the loop that owns the connection,
// masked with a keyed hash of those bytes. So any loop can route a datagram without a shared table,
// and tell most IDs that it never issued.
//
// Thread: any.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "proto/base/bytes.h"

namespace quorate::broker::quic {

class ConnectionId {
  public:
    static constexpr std::size_t kSizeMax = 20;
    static constexpr std::size_t kOwnSize = 12;

    ConnectionId() = default;
    // Requires: at most kSizeMax bytes.
    explicit ConnectionId(ByteView bytes);

    [[nodiscard]] ByteView view() const { return {bytes_.data(), size_}; }
    [[nodiscard]] bool operator==(const ConnectionId&) const = default;

  private:
    std::array<std::byte, kSizeMax> bytes_{};
    uint8_t size_ = 0;
};

// Clients choose their first ID, so the hash is keyed.
struct ConnectionIdHash {
    uint64_t seed = 0;
    [[nodiscard]] std::size_t operator()(const ConnectionId& id) const;
};

using Secret = std::array<std::byte, 32>;

struct ListenerSecrets {
    // All but `reset` are random.
    [[nodiscard]] static ListenerSecrets make(const Secret& reset);

    [[nodiscard]] ConnectionId make_id(uint16_t loop) const;
    // None: no loop of this listener made it.
    [[nodiscard]] std::optional<uint16_t> loop_of(const ConnectionId& id, uint16_t loops) const;

    Secret retry{};  // of Retry tokens
    Secret reset{};  // of stateless reset tokens
    uint64_t routing = 0;
    uint64_t table = 0;
};

void fill_random(std::span<std::byte> bytes);

}  // namespace quorate::broker::quic
