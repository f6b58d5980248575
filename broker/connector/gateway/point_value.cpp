#include "broker/connector/gateway/point_value.h"

#include <cmath>
#include <optional>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/template/value_readers.h"
#include "proto/base/json_string.h"

namespace quorate::broker::connector::gateway {
namespace {

Error unfit(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

Error outside_type(const PointValue& value) {
    return unfit(value_text(value) + " is outside the range of the point's type");
}

Status check_number_within(const PointValue& value, const WriteLimits& limits, bool whole) {
    if (Status status = check_number(value, whole); !status.ok()) return status;
    return check_limits(limits, value);
}

}  // namespace

PointValue null_value() {
    return RawJson{"null"};
}

bool is_number(const PointValue& value) {
    return std::holds_alternative<int64_t>(value) || std::holds_alternative<uint64_t>(value) ||
           std::holds_alternative<double>(value);
}

Wide widen(const PointValue& value) {
    return std::visit(
        []<typename T>([[maybe_unused]] const T& each) {
            if constexpr (std::is_arithmetic_v<T>) {
                return static_cast<Wide>(each);
            } else {
                return Wide{0};
            }
        },
        value);
}

bool beyond_deadband(double deadband, const PointValue& a, const PointValue& b) {
    if (!is_number(a) || !is_number(b)) return a != b;
    // Without the margin, the step from 0.3 to 0.4 would exceed a deadband of 0.1.
    constexpr Wide kMargin = 1 + 1e-9L;
    return std::fabs(widen(a) - widen(b)) > deadband * kMargin;
}

std::string value_text(const PointValue& value) {
    return std::visit(
        []<typename T>(const T& each) -> std::string {
            if constexpr (std::is_same_v<T, std::string>) {
                return json_string(each);
            } else if constexpr (std::is_same_v<T, RawJson>) {
                return each.text;
            } else {
                return fmt::to_string(each);
            }
        },
        value);
}

Status check_limits(const WriteLimits& limits, const PointValue& value) {
    if (widen(value) < limits.min)
        return unfit(fmt::format("{} is below the minimum of {}", value_text(value), limits.min));
    if (widen(value) > limits.max)
        return unfit(fmt::format("{} is above the maximum of {}", value_text(value), limits.max));
    return {};
}

Status check_number(const PointValue& value, bool whole) {
    if (!is_number(value)) return unfit("the value must be a number");
    const double* real = std::get_if<double>(&value);
    if (real == nullptr) return {};
    if (!std::isfinite(*real)) return unfit("the value must be finite");
    if (!whole) return {};
    if (*real != std::trunc(*real)) return unfit("the value must be an integer");
    if (std::fabs(*real) >= 0x1p53)
        return unfit("a large integer must fit 64 bits and have no fraction or exponent");
    return {};
}

Result<bool> boolean_of(const PointValue& value) {
    std::optional<bool> set;
    if (const std::string* text = std::get_if<std::string>(&value)) {
        set = read_boolean(*text);
    } else if (!std::holds_alternative<RawJson>(value) &&
               (widen(value) == 0 || widen(value) == 1)) {
        set = widen(value) == 1;
    }
    if (!set) return unfit("the value must be true, false, 1, 0, on, off, yes or no");
    return *set;
}

Result<Wide> integer_of(const PointValue& value, const WriteLimits& limits, Wide lowest,
                        Wide highest) {
    if (Status status = check_number_within(value, limits, true); !status.ok())
        return status.error();
    if (widen(value) < lowest || widen(value) > highest) return outside_type(value);
    return widen(value);
}

Result<float> float_of(const PointValue& value, const WriteLimits& limits) {
    if (Status status = check_number_within(value, limits, false); !status.ok())
        return status.error();
    // Up to half a step above the largest float rounds to it, as its decimal form needs.
    if (std::fabs(widen(value)) >= 0x1.ffffffp127L) return outside_type(value);
    const auto out = static_cast<float>(widen(value));
    if (Status status = check_limits(limits, through_decimal(out)); !status.ok())
        return unfit("after rounding, " + status.error().message);
    return out;
}

Result<double> double_of(const PointValue& value, const WriteLimits& limits) {
    if (Status status = check_number_within(value, limits, false); !status.ok())
        return status.error();
    return static_cast<double>(widen(value));
}

}  // namespace quorate::broker::connector::gateway
