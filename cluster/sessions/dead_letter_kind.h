// Where a dead letter came from, which decides what a redrive does with it. Values. Spec: R-12.
#pragma once

#include <cstdint>

namespace quorate::cluster {

// Stored format.
enum class DeadLetterKind : uint8_t {
    Queued = 0,   // from the connector's queue
    Live = 1,     // never queued as it is: QoS 0, or some records of a message
    Inbound = 2,  // from the far side; the broker refused it
    Partial = 3,  // the rest of the message was delivered, so it is never redriven
};

// A redriven Inbound letter is queued with this Subscription Identifier, which tells the connector
// to publish it. A connector subscribes without identifiers, and no publisher can set one.
inline constexpr uint32_t kInboundLetterId = 1;

}  // namespace quorate::cluster
