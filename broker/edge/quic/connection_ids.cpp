#include "broker/edge/quic/connection_ids.h"

#include <algorithm>
#include <cstring>

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>

#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::broker::quic {
namespace {

constexpr std::size_t kRandomIdBytes = ConnectionId::kOwnSize - sizeof(uint32_t);

uint64_t keyed_hash(ByteView bytes, uint64_t key) {
    return hash64({reinterpret_cast<const char*>(bytes.data()), bytes.size()}, key);
}

uint32_t loop_mask(ByteView id, uint64_t key) {
    return static_cast<uint32_t>(keyed_hash(id.first(kRandomIdBytes), key));
}

}  // namespace

void fill_random(std::span<std::byte> bytes) {
    const int failed = gnutls_rnd(GNUTLS_RND_RANDOM, bytes.data(), bytes.size());
    ASSERT(failed == 0, "no random numbers");
}

ConnectionId::ConnectionId(ByteView bytes) : size_(static_cast<uint8_t>(bytes.size())) {
    ASSERT(bytes.size() <= kSizeMax, "a connection ID is too long");
    std::ranges::copy(bytes, bytes_.begin());
}

std::size_t ConnectionIdHash::operator()(const ConnectionId& id) const {
    return keyed_hash(id.view(), seed);
}

ListenerSecrets ListenerSecrets::make(const Secret& reset) {
    ListenerSecrets made;
    made.reset = reset;
    fill_random(made.retry);
    fill_random(std::as_writable_bytes(std::span(&made.routing, 1)));
    fill_random(std::as_writable_bytes(std::span(&made.table, 1)));
    return made;
}

ConnectionId ListenerSecrets::make_id(uint16_t loop) const {
    std::array<std::byte, ConnectionId::kOwnSize> bytes{};
    fill_random(std::span(bytes).first(kRandomIdBytes));
    const uint32_t masked = loop_mask(bytes, routing) ^ loop;
    std::memcpy(bytes.data() + kRandomIdBytes, &masked, sizeof(masked));
    return ConnectionId(bytes);
}

std::optional<uint16_t> ListenerSecrets::loop_of(const ConnectionId& id, uint16_t loops) const {
    const ByteView bytes = id.view();
    if (bytes.size() != ConnectionId::kOwnSize) return std::nullopt;
    uint32_t loop = 0;
    std::memcpy(&loop, bytes.data() + kRandomIdBytes, sizeof(loop));
    loop ^= loop_mask(bytes, routing);
    if (loop >= loops) return std::nullopt;
    return static_cast<uint16_t>(loop);
}

}  // namespace quorate::broker::quic
