// Turns a Sparkplug B message into JSON documents, which templates see in place of its payload.
//
// Pure. Errors: InvalidArgument for a payload that is no Sparkplug B, or whose JSON is too large.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/connector/api/message.h"
#include "proto/base/result.h"

namespace quorate::broker::connector {

// In the order of the values of the key `decode`.
enum class Decode : uint8_t {
    None,
    Sparkplug,         // one document for the message
    SparkplugMetrics,  // one for each metric, so perhaps none
};

// Requires: `how` is not None.
[[nodiscard]] Result<std::vector<std::string>> decode_sparkplug(const Message& message, Decode how);

}  // namespace quorate::broker::connector
