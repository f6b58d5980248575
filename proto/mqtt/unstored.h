// The broker's statistics below `$SYS/` carry the retain flag, so that a bridge keeps its copy
// current, but are not stored: an idle node must not write to its disk.
#pragma once

#include <cstdint>

#include "proto/mqtt/message.h"

namespace quorate::mqtt {

// In MessageView::publisher.
inline constexpr uint64_t kUnstoredPublisher = UINT64_MAX;

[[nodiscard]] inline bool is_unstored(const MessageView& message) {
    return message.publisher == kUnstoredPublisher && message.topic.starts_with("$SYS/");
}

}  // namespace quorate::mqtt
