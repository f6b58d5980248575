// How long a publish may wait for its quorum. Thread: any. Errors: none. Spec: G10.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quorate::mqtt {

// The multiple of mqtt.publish_timeout. A large message may have to be written to every shard.
[[nodiscard]] constexpr uint8_t publish_timeout_factor(std::size_t payload_bytes) {
    return payload_bytes >= 1'000'000 ? 4 : 1;
}

}  // namespace quorate::mqtt
