// Tells a connector that a queued message was a dead letter. Spec: R-12.
#pragma once

#include <cstdint>

namespace quorate::cluster {

// Since ShardRules::KeptMessages, a redriven letter that does not get kInboundLetterId is queued
// with this Subscription Identifier. Part of the stored format.
inline constexpr uint32_t kRedrivenLetterId = 2;

}  // namespace quorate::cluster
