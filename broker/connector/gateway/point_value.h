// The value of a point, and the checks that make a command's value fit a type.
//
// Pure. Errors: InvalidArgument with a cause for operators.
#pragma once

#include <array>
#include <charconv>
#include <cstdint>
#include <limits>
#include <string>
#include <variant>

#include "broker/connector/gateway/clock.h"
#include "proto/base/result.h"

namespace quorate::broker::connector::gateway {

// An array, or null.
struct RawJson {
    std::string text;  // valid

    bool operator==(const RawJson&) const = default;
};

// Integers stay exact. Of a reading: a number is finite, and a string is UTF-8.
using PointValue = std::variant<bool, int64_t, uint64_t, double, std::string, RawJson>;

// On x86-64 and arm64 it holds every 64-bit integer exactly.
using Wide = long double;

struct WriteLimits {
    Milliseconds max_age{0};
    double min = std::numeric_limits<double>::lowest();
    double max = std::numeric_limits<double>::max();
};

// Going through decimal text drops binary noise: 0.1f stays 0.1, and 3 * 0.1 becomes 0.3.
template <typename T, typename... Format>
[[nodiscard]] double through_decimal(T number, Format... format) {
    std::array<char, 64> text{};
    const char* end = std::to_chars(text.data(), text.data() + text.size(), number, format...).ptr;
    double out = number;
    std::from_chars(text.data(), end, out);
    return out;
}

[[nodiscard]] PointValue null_value();
// False for a boolean.
[[nodiscard]] bool is_number(const PointValue& value);
// 0 unless it is a number or a boolean.
[[nodiscard]] Wide widen(const PointValue& value);
// Values that are not numbers need only differ.
[[nodiscard]] bool beyond_deadband(double deadband, const PointValue& a, const PointValue& b);
// As JSON.
[[nodiscard]] std::string value_text(const PointValue& value);

// Requires: is_number(value).
[[nodiscard]] Status check_limits(const WriteLimits& limits, const PointValue& value);
// It is a finite number and, if `whole`, an integer that parsing has not rounded.
[[nodiscard]] Status check_number(const PointValue& value, bool whole);
[[nodiscard]] Result<bool> boolean_of(const PointValue& value);
// These three check `limits`, also after rounding.
[[nodiscard]] Result<Wide> integer_of(const PointValue& value, const WriteLimits& limits,
                                      Wide lowest, Wide highest);
[[nodiscard]] Result<float> float_of(const PointValue& value, const WriteLimits& limits);
[[nodiscard]] Result<double> double_of(const PointValue& value, const WriteLimits& limits);

}  // namespace quorate::broker::connector::gateway
