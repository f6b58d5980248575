#include "broker/connector/http/line_protocol.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <optional>

#include <fmt/format.h>

#include "proto/base/number.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kInfluxTextBytesMax = 65'535;
constexpr int64_t kExactInDoubleMax = int64_t{1} << 53U;
constexpr std::string_view kNameSpecials = ",= ";

Error inexpressible(std::string_view what, std::string_view cause) {
    return {ErrorCode::InvalidArgument, fmt::format("{}: {}", what, cause)};
}

void append_backslashed(std::string& out, std::string_view text, std::string_view specials) {
    for (const char each : text) {
        if (specials.find(each) != std::string_view::npos) out += '\\';
        out += each;
    }
}

bool only_digits(std::string_view text) {
    return text.find_first_not_of("0123456789") == std::string_view::npos;
}

// Each of these returns why the value does not fit, or null.
const char* append_float_field(std::string& out, std::string_view text) {
    const std::optional<double> real = parse_number<double>(text);
    if (!real || !std::isfinite(*real))
        return "the value is not a number; `types` declares fields of other types";
    if (only_digits(text.substr(text.starts_with('-') ? 1 : 0))) {
        const std::optional<int64_t> whole = parse_number<int64_t>(text);
        if (!whole || *whole > kExactInDoubleMax || *whole < -kExactInDoubleMax)
            return "a float would round this integer";
    }
    fmt::format_to(std::back_inserter(out), "{}", *real);
    return nullptr;
}

const char* append_integer_field(std::string& out, std::string_view text) {
    std::optional<int64_t> whole = parse_number<int64_t>(text);
    if (!whole) {
        const std::optional<double> real = parse_number<double>(text);
        if (!real || std::trunc(*real) != *real ||
            std::abs(*real) >= static_cast<double>(kExactInDoubleMax))
            return "the value is not a 64-bit integer";
        whole = static_cast<int64_t>(*real);
    }
    fmt::format_to(std::back_inserter(out), "{}i", *whole);
    return nullptr;
}

const char* append_string_field(std::string& out, std::string_view text) {
    if (text.size() > kInfluxTextBytesMax || !mqtt::valid_utf8(text) ||
        text.find_first_of("\r\n") != std::string_view::npos)
        return "a string must be one line of UTF-8, shorter than 64 KiB";
    out += '"';
    append_backslashed(out, text, "\"\\");
    out += '"';
    return nullptr;
}

const char* append_typed_field(std::string& out, InfluxPoint::Type type, std::string_view text) {
    switch (type) {
        case InfluxPoint::Type::Float:
            return append_float_field(out, text);
        case InfluxPoint::Type::Integer:
            return append_integer_field(out, text);
        case InfluxPoint::Type::String:
            return append_string_field(out, text);
        case InfluxPoint::Type::Boolean:
            break;
    }
    if (text != "true" && text != "false") return "the value is not true or false";
    out += text;
    return nullptr;
}

Status append_series(const InfluxPoint& point, Fields& fields, std::string& out) {
    constexpr std::string_view kCause = "the line protocol cannot express the value";
    const Result<Value> name = point.measurement.evaluate(fields);
    if (!name) return inexpressible("measurement", name.error().message);
    // A line that begins with # is a comment, which InfluxDB would confirm and not store.
    if (!is_influx_name(name->text) || name->text.starts_with('#'))
        return inexpressible("measurement", kCause);
    append_backslashed(out, name->text, ", ");
    for (const InfluxPoint::Column& tag : point.tags) {
        const Result<Value> value = tag.value.evaluate(fields);
        if (!value) return inexpressible("tag " + tag.key, value.error().message);
        if (value->text.empty()) continue;
        if (!is_influx_name(value->text)) return inexpressible("tag " + tag.key, kCause);
        out += ',';
        append_backslashed(out, tag.key, kNameSpecials);
        out += '=';
        append_backslashed(out, value->text, kNameSpecials);
    }
    return {};
}

Status append_field_set(const InfluxPoint& point, Fields& fields, std::string& out) {
    char separator = ' ';
    for (const InfluxPoint::Column& field : point.values) {
        const Result<Value> value = field.value.evaluate(fields);
        if (!value) return inexpressible("field " + field.key, value.error().message);
        if (value->kind == Value::Kind::Null) continue;
        out += separator;
        separator = ',';
        append_backslashed(out, field.key, kNameSpecials);
        out += '=';
        if (const char* const fault = append_typed_field(out, field.type, value->text))
            return inexpressible("field " + field.key, fault);
    }
    if (separator == ' ') return inexpressible("fields", "the message has none of them");
    return {};
}

// By decimal digits, since a double would turn 1700000000.1 into 1700000000.099999905.
std::optional<int64_t> scaled_to_ns(std::string_view text, int64_t unit_ns) {
    const std::string_view digits = text.substr(0, text.find('.'));
    const std::string_view fraction = text.substr(std::min(text.size(), digits.size() + 1));
    const std::optional<int64_t> whole = parse_number<int64_t>(digits);
    if (!whole || !only_digits(digits) || !only_digits(fraction) || *whole >= INT64_MAX / unit_ns)
        return std::nullopt;
    int64_t total = *whole * unit_ns;
    for (const char digit : fraction) {
        unit_ns /= 10;
        total += (digit - '0') * unit_ns;
    }
    return total;
}

Result<int64_t> timestamp_of(const InfluxPoint& point, Fields& fields, uint64_t ordinal,
                             uint64_t later_us) {
    if (!point.timestamp.empty()) {
        const Result<Value> value = point.timestamp.evaluate(fields);
        if (!value) return inexpressible("time", value.error().message);
        if (value->kind != Value::Kind::Time) {
            if (const auto scaled = scaled_to_ns(value->text, point.unit_ns)) return *scaled;
            return inexpressible("time", "the value is not a time from 1970 to 2262 in time_unit");
        }
    }
    // InfluxDB merges points of equal time. The queue number keeps apart messages that arrived in
    // the same microsecond, and is the same on every redelivery.
    const Message& message = fields.message();
    const uint64_t number = message.number != 0 ? message.number : ordinal;
    return static_cast<int64_t>((message.received_us + later_us) * 1000 + number % 1000);
}

}  // namespace

bool is_influx_name(std::string_view text) {
    if (text.empty() || text.size() > kInfluxTextBytesMax || !mqtt::valid_utf8(text) ||
        mqtt::traits_of(text).control)
        return false;
    // A backslash has no escape of its own, so it must not stand where it would escape something.
    for (std::size_t at = text.find('\\'); at != std::string_view::npos;
         at = text.find('\\', at + 1)) {
        if (at + 1 == text.size() || text.find_first_of(",= \"\\", at + 1) == at + 1) return false;
    }
    return true;
}

Status InfluxPoint::append(Fields& fields, std::string& out, uint64_t ordinal,
                           uint64_t later_us) const {
    if (Status status = append_series(*this, fields, out); !status) return status;
    if (Status status = append_field_set(*this, fields, out); !status) return status;
    const Result<int64_t> nanoseconds = timestamp_of(*this, fields, ordinal, later_us);
    if (!nanoseconds) return nanoseconds.error();
    fmt::format_to(std::back_inserter(out), " {}\n", *nanoseconds);
    return {};
}

bool InfluxPoint::needs_origin() const {
    const auto needs = [](const Column& column) { return column.value.needs_origin(); };
    return timestamp.empty() || timestamp.needs_origin() || measurement.needs_origin() ||
           std::ranges::any_of(tags, needs) || std::ranges::any_of(values, needs);
}

}  // namespace quorate::broker::connector
