// Turns a Sparkplug B message into JSON documents, which templates see in place of its payload.
//
// Pure. Errors: InvalidArgument for a payload that is no Sparkplug B, or whose JSON is too large.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "broker/connector/api/message.h"
#include "broker/connector/api/reporter.h"
#include "proto/base/result.h"

namespace quorate::broker::connector {

// In the order of the values of the key `decode`.
enum class Decode : uint8_t {
    None,
    Sparkplug,         // one document for the message
    SparkplugMetrics,  // one for each metric, so perhaps none
};

// Requires: `how` is not None. `reporter` is told of values without a type.
[[nodiscard]] Result<std::vector<std::string>> decode_sparkplug(const Message& message, Decode how,
                                                                Reporter* reporter = nullptr);

// For the dead letter of some metrics: the message with a Sparkplug payload of only these
// documents, which needs no birth. Requires: they are of SparkplugMetrics, and `birth` is
// unchanged.
[[nodiscard]] Message with_only_records(const Message& message,
                                        std::span<const std::size_t> records);

}  // namespace quorate::broker::connector
