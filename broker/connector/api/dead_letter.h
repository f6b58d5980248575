// The message that stands for a rejected one on the dead-letter topic. Pure.
#pragma once

#include <string>
#include <string_view>

#include "broker/connector/api/session.h"

namespace quorate::broker::connector {

// "STREAM-NUMBER"; empty for QoS 0, which has no number.
[[nodiscard]] std::string message_id(std::string_view stream, const Message& message);

// QoS 1 with the same payload and properties, and the user properties quorate-topic, quorate-error
// and quorate-id in place of any that the publisher has set. The caller sets the token.
[[nodiscard]] Outgoing dead_letter_of(const Message& message, std::string_view topic,
                                      std::string_view stream, std::string_view cause);

// At most `bytes_max` of printable ASCII, with ? for any other byte.
[[nodiscard]] std::string printable(std::string_view text, std::size_t bytes_max);

}  // namespace quorate::broker::connector
