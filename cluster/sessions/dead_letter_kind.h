// Says where a dead letter came from, which decides what a redrive does with it. Spec: R-12.
#pragma once

#include <cstdint>

namespace quorate::cluster {

// The values are part of the stored format.
enum class DeadLetterKind : uint8_t {
    Queued = 0,   // the message came from the connector's queue
    Live = 1,     // it was never queued in this form: QoS 0, or some records of a message
    Inbound = 2,  // it came from the remote system, and the broker refused it
    Partial = 3,  // the rest of the message was delivered, so it is never redriven
};

// A redriven Inbound letter is queued with this Subscription Identifier, which tells the connector
// to publish it. A connector subscribes without identifiers, and no publisher can set one.
inline constexpr uint32_t kInboundLetterId = 1;

}  // namespace quorate::cluster
