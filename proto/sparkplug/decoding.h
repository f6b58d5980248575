// What the sources of this folder share. Not for other folders.
//
// Pure. Thread: any. Errors: InvalidArgument.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "proto/sparkplug/payload.h"

namespace quorate::sparkplug {

class Metric;
class Payload;

// Protobuf's objects take up to 50 times the bytes that they are parsed from.
inline constexpr std::size_t kPayloadBytesMax = 4U << 20U;
// Of JSON, and of the names of one birth: aliases and templates let a few bytes stand for many.
inline constexpr std::size_t kDecodedBytesMax = 32U << 20U;
inline constexpr int kMessageDepthMax = 32;  // a template within a template takes two levels
inline constexpr std::size_t kMetricKeyBytesMax = 1024;

[[nodiscard]] Status parse_payload(std::string_view bytes, Payload& out);

// What a metric and its birth say together.
struct ResolvedMetric {
    // Its name in BirthMetrics. That of a template's member is the template's key, the byte 0xFF
    // and the member's name. Empty: unknown or too long.
    std::string key;
    std::string_view name;  // points into the metric or the birth
    uint32_t datatype = 0;
    bool by_alias = false;
};

// `parent`: the template that it is a member of, or null. `birth` may be null.
[[nodiscard]] ResolvedMetric resolve(const Metric& metric, const ResolvedMetric* parent,
                                     const BirthMetrics* birth);

// Whether its value is an integer that means something else under another type, and `datatype` is
// unknown.
[[nodiscard]] bool sign_in_doubt(const Metric& metric, uint32_t datatype);

// See to_json().
[[nodiscard]] Result<std::string> json_of(const Payload& payload, const BirthMetrics* birth);

}  // namespace quorate::sparkplug
