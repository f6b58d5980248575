// What a rule makes of one message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/mqtt/message.h"

namespace quorate::broker::connector {

struct Rendering {
    enum class Kind : uint8_t {
        Outputs,   // at least one
        Filtered,  // none
        Rejected,  // the message is at fault, and needs a dead letter
        Retry,     // the node is short of memory
    };
    Kind kind = Kind::Outputs;
    std::string cause{};  // of the last two, for operators
    std::vector<mqtt::Message> outputs{};
};

// As the limits of a rule count it.
[[nodiscard]] inline std::size_t rule_bytes(const mqtt::Message& message) {
    return message.topic.size() + message.forward.size() + message.payload.size() +
           message.origin.size();
}

}  // namespace quorate::broker::connector
