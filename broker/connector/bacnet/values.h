// The values of properties as readings, and those of commands as tags.
//
// Pure. Errors: causes for operators.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/bacnet/frames.h"
#include "broker/connector/bacnet/tags.h"
#include "broker/connector/gateway/payloads.h"

namespace quorate::broker::connector::bacnet {

using gateway::Milliseconds;
using gateway::Now;
using gateway::PointValue;
using gateway::Sample;

struct WriteRule {
    gateway::WriteLimits limits;
    DataType type = DataType::Real;
    uint8_t priority = 16;
};

// None: the connector does not know it.
[[nodiscard]] std::optional<DataType> type_of(const Reference& reference);
// Its enumeration is inactive and active, which users see as a boolean.
[[nodiscard]] bool is_binary(const Reference& reference);

[[nodiscard]] Result<PointValue> decode_value(const Reference& reference, const Encoded& encoded);
// Of an object-name. Empty: it cannot be read.
[[nodiscard]] std::string decode_name(const Encoded& encoded);
// None: it is an error, or anything but one number of this type.
[[nodiscard]] std::optional<uint32_t> decode_number(const Encoded& encoded, DataType type);
// Of an object-identifier, if that names a device.
[[nodiscard]] std::optional<uint32_t> decode_instance(const Encoded& encoded);
// Sets the quality of a present-value.
void apply_status_flags(const Encoded& flags, Sample& sample);

[[nodiscard]] Encoded encode_value(const Reference& reference, const WriteRule& rule,
                                   const PointValue& value);

}  // namespace quorate::broker::connector::bacnet
