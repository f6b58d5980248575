// What a payload may be asked for: a size, text, JSON, a schema, no forbidden pattern.
//
// Thread: any; a check never changes. Owner: the rule that asks it. Errors: of what a check is made
// of: InvalidArgument. Bounded: each takes time in proportion to the payload at most.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/content/json_schema.h"
#include "proto/base/metrics.h"
#include "proto/base/result.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

struct PayloadCheck {
    ContentCheck kind = ContentCheck::Size;
    // What is wrong with a message, a literal; null: nothing.
    std::function<const char*(const mqtt::MessageView&)> fault;
};

[[nodiscard]] PayloadCheck size_check(uint64_t bytes_max);
// UTF-8 text. `declared`: only of who says that it is text (Payload Format Indicator 1).
[[nodiscard]] PayloadCheck text_check(bool declared);
[[nodiscard]] PayloadCheck json_check();
[[nodiscard]] PayloadCheck json_schema_check(JsonSchema schema);
// A message of this type of a descriptor set, as `protoc --include_imports --descriptor_set_out`
// makes one. `unknown`: whether it may have fields that the type does not.
struct ProtobufType {
    std::string_view descriptors;
    std::string message;  // "fleet.v1.State"
    bool unknown = false;
};
[[nodiscard]] Result<PayloadCheck> protobuf_check(const ProtobufType& type);
// Topic and payload of Sparkplug B, version 3.0.
[[nodiscard]] PayloadCheck sparkplug_check();
// None of these regular expressions (RE2) is found in it.
[[nodiscard]] Result<PayloadCheck> pattern_check(const std::vector<std::string>& patterns);

}  // namespace quorate::broker
