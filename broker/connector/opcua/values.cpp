#include "broker/connector/opcua/values.h"

#include <algorithm>
#include <array>
#include <limits>
#include <string_view>
#include <type_traits>
#include <utility>

#include "broker/connector/template/time_reader.h"
#include "proto/base/base64.h"

namespace quorate::broker::connector::opcua {
namespace {

Error unconvertible(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

template <typename Integer>
Result<Converted> convert_integer(const PointValue& value, const gateway::WriteLimits& limits) {
    using Range = std::numeric_limits<Integer>;
    const auto number = gateway::integer_of(value, limits, Range::min(), Range::max());
    if (!number.ok()) return number.error();
    const PointValue out =
        static_cast<std::conditional_t<Range::is_signed, int64_t, uint64_t>>(*number);
    return Converted{out, out};
}

Result<Converted> convert_text(const PointValue& value, Builtin type) {
    const std::string* text = std::get_if<std::string>(&value);
    if (text == nullptr) return unconvertible("the value must be a string");
    if (type == Builtin::ByteString) {
        std::optional<std::string> bytes = decode_base64(*text, Base64::Padded);
        if (!bytes) return unconvertible("the value must be Base64");
        return Converted{std::move(*bytes), value};
    }
    if (type != Builtin::DateTime) return Converted{value, value};
    constexpr int64_t kSecondsAt1601 = -11'644'473'600;
    const std::optional<Instant> time = read_time(*text);
    if (!time || time->zoneless || time->seconds < kSecondsAt1601)
        return unconvertible("the value must be a time with its zone, as in 2026-03-02T08:15:00Z");
    return Converted{time->seconds * 10'000'000 + time->nanoseconds / 100, time_text(*time)};
}

}  // namespace

gateway::Sample sample_of(DataValue data, Milliseconds wall) {
    const Milliseconds time = data.time.value_or(wall);
    gateway::Sample sample = data.status.bad() ? bad_sample(data.status.name, time)
                                               : gateway::Sample{std::move(data.value), time};
    if (data.time) sample.received = wall;
    if (data.status.uncertain()) sample.uncertain = std::move(data.status.name);
    return sample;
}

gateway::Sample bad_sample(std::string cause, Milliseconds wall) {
    return {Error{ErrorCode::Unavailable, std::move(cause)}, wall};
}

bool is_gone(const StatusCode& status) {
    return status.name == "BadNodeIdUnknown" || status.name == "BadNodeIdInvalid" ||
           status.name == "BadAttributeIdInvalid";
}

Builtin builtin_of(const NodeId& data_type) {
    constexpr uint32_t kDuration = 290;
    constexpr uint32_t kUtcTime = 294;
    if (data_type.index != 0 || data_type.kind != NodeId::Kind::Numeric) return Builtin::Other;
    const uint32_t number = data_type.number;
    if (number == kDuration) return Builtin::Double;
    if (number == kUtcTime) return Builtin::DateTime;
    const bool known = number <= static_cast<uint32_t>(Builtin::DateTime) ||
                       number == static_cast<uint32_t>(Builtin::ByteString) ||
                       number == static_cast<uint32_t>(Builtin::LocalizedText);
    return known ? static_cast<Builtin>(number) : Builtin::Other;
}

Status check_command(const gateway::WriteLimits& limits, const PointValue& value) {
    if (gateway::is_number(value)) return gateway::check_limits(limits, value);
    const gateway::WriteLimits none;
    if (limits.min == none.min && limits.max == none.max) return {};
    return unconvertible("the point has limits, so the value must be a number");
}

Result<Converted> convert(const PointValue& value, Builtin type,
                          const gateway::WriteLimits& limits) {
    if (Status status = check_command(limits, value); !status.ok()) return status.error();
    switch (type) {
        case Builtin::Boolean: {
            const Result<bool> set = gateway::boolean_of(value);
            if (!set.ok()) return set.error();
            return Converted{*set, *set};
        }
        case Builtin::SByte:
            return convert_integer<int8_t>(value, limits);
        case Builtin::Byte:
            return convert_integer<uint8_t>(value, limits);
        case Builtin::Int16:
            return convert_integer<int16_t>(value, limits);
        case Builtin::UInt16:
            return convert_integer<uint16_t>(value, limits);
        case Builtin::Int32:
            return convert_integer<int32_t>(value, limits);
        case Builtin::UInt32:
            return convert_integer<uint32_t>(value, limits);
        case Builtin::Int64:
            return convert_integer<int64_t>(value, limits);
        case Builtin::UInt64:
            return convert_integer<uint64_t>(value, limits);
        case Builtin::Float: {
            const Result<float> number = gateway::float_of(value, limits);
            if (!number.ok()) return number.error();
            return Converted{static_cast<double>(*number), gateway::through_decimal(*number)};
        }
        case Builtin::Double: {
            const Result<double> number = gateway::double_of(value, limits);
            if (!number.ok()) return number.error();
            return Converted{*number, *number};
        }
        case Builtin::String:
        case Builtin::DateTime:
        case Builtin::ByteString:
        case Builtin::LocalizedText:
            return convert_text(value, type);
        case Builtin::Other:
            break;
    }
    return unconvertible("the node's data type cannot be written");
}

gateway::Outcome outcome_of(const StatusCode& status) {
    constexpr auto kRefusals = std::to_array<std::string_view>(
        {"BadAttributeIdInvalid", "BadInvalidArgument", "BadInvalidState", "BadLocked",
         "BadNodeIdInvalid", "BadNodeIdUnknown", "BadNotSupported", "BadNotWritable",
         "BadOutOfRange", "BadSecurityModeInsufficient", "BadServiceUnsupported",
         "BadSessionIdInvalid", "BadTooManyOperations", "BadTypeMismatch", "BadUserAccessDenied",
         "BadWriteNotSupported"});
    if (std::ranges::count(kRefusals, status.name) > 0) return gateway::Outcome::Failed;
    const bool doubtful = status.bad() || status.uncertain() || status.name == "GoodClamped" ||
                          status.name == "GoodCompletesAsynchronously";
    return doubtful ? gateway::Outcome::Unknown : gateway::Outcome::Written;
}

}  // namespace quorate::broker::connector::opcua
