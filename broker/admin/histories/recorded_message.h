// What a read shows of a recorded message, and what a replay makes of it.
//
// Pure. Thread: any. Errors: nothing is returned.
#pragma once

#include <optional>
#include <string>

#include "proto/mqtt/message.h"

namespace quorate::v1 {
class RecordedMessage;
}

namespace quorate::broker {

// All but `position`, `time` and `expired`.
void describe_recorded(const mqtt::MessageView& message, bool content, v1::RecordedMessage& out);

// The flat message for a Requeue. With `dead_letter` it is the original that the message stands
// for; nothing: it names no valid topic.
[[nodiscard]] std::optional<std::string> replayed_message(mqtt::MessageView message,
                                                          bool dead_letter);

}  // namespace quorate::broker
