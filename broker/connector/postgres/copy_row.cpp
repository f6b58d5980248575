#include "broker/connector/postgres/copy_row.h"

#include <chrono>
#include <cmath>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "proto/base/hex.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/base/number.h"

namespace quorate::broker::connector::postgres {
namespace {

Error unfit(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

void append_escaped(std::string& out, std::string_view text) {
    std::size_t begin = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char each = text[i];
        if (each != '\\' && each != '\t' && each != '\n' && each != '\r') continue;
        out.append(text, begin, i - begin);
        out += '\\';
        out += each == '\t' ? 't' : each == '\n' ? 'n' : each == '\r' ? 'r' : '\\';
        begin = i + 1;
    }
    out.append(text, begin);
}

// The unit follows from the magnitude, which is unambiguous from March 1973 to the year 5138.
std::optional<int64_t> unix_microseconds(const Value& value) {
    const std::optional<double> real = parse_number<double>(value.text);
    if (!real || !(std::abs(*real) < 9e18)) return std::nullopt;
    const std::optional<int64_t> whole = parse_number<int64_t>(value.text);
    const double size = std::abs(*real);
    if (size >= 1e17) return whole ? *whole / 1000 : std::llround(*real / 1000);
    const int64_t scale = size < 1e11 ? 1'000'000 : size < 1e14 ? 1000 : 1;
    return whole ? *whole * scale : std::llround(*real * static_cast<double>(scale));
}

Status append_unix_time(std::string& out, const Value& value) {
    namespace chrono = std::chrono;
    const std::optional<int64_t> since_epoch = unix_microseconds(value);
    if (!since_epoch) return unfit("the number is not a Unix time");
    const chrono::sys_time<chrono::microseconds> time{chrono::microseconds(*since_epoch)};
    const chrono::sys_days day = chrono::floor<chrono::days>(time);
    const chrono::year_month_day date(day);
    if (date.year() < chrono::year(1)) return unfit("the number is not a Unix time");
    const chrono::hh_mm_ss<chrono::microseconds> clock(time - day);
    fmt::format_to(std::back_inserter(out), "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}Z",
                   static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                   static_cast<unsigned>(date.day()), clock.hours().count(),
                   clock.minutes().count(), clock.seconds().count(), clock.subseconds().count());
    return {};
}

// JSON has one kind of number, so 21.0 is an integer. The server refuses 21.5.
void append_whole(std::string& out, std::string_view text) {
    constexpr double kExactMax = 9'007'199'254'740'991.0;
    const std::optional<double> real = parse_number<double>(text);
    if (real && std::abs(*real) <= kExactMax && std::trunc(*real) == *real) {
        out += std::to_string(static_cast<int64_t>(*real));
    } else {
        append_escaped(out, text);
    }
}

Status append_json(std::string& out, const Value& value, bool document) {
    if (value.kind == Value::Kind::Time || (value.kind == Value::Kind::Text && !document)) {
        std::string json;
        append_json_string(json, value.text, JsonEscapes::LowerHex);
        append_escaped(out, json);
        return {};
    }
    // The server answers deep nesting with a stack error, which would be retried for ever.
    if (scan_json(value.text) == JsonScan::TooDeep)
        return unfit(fmt::format("the JSON nests more than {} levels deep", kJsonNestingMax));
    append_escaped(out, value.text);
    return {};
}

}  // namespace

Status append_field(std::string& out, const Value& value, ColumnType type, bool document) {
    using Kind = Value::Kind;
    const bool is_number = value.kind == Kind::Integer || value.kind == Kind::Real;
    const bool wants_number = type == ColumnType::Integer || type == ColumnType::Number;
    if (value.kind == Kind::Null) {
        out += "\\N";
    } else if (type == ColumnType::Bytea) {
        out += "\\\\x";
        append_hex(out, value.text);
    } else if (value.kind == Kind::Bytes) {
        return unfit("the value is not UTF-8, which only bytea can hold");
    } else if (value.text.find('\0') != std::string::npos) {
        return unfit("the value contains a NUL byte, which only bytea can hold");
    } else if (type == ColumnType::Json) {
        return append_json(out, value, document);
    } else if (type == ColumnType::Time && is_number) {
        return append_unix_time(out, value);
    } else if (wants_number && (value.text == "true" || value.text == "false")) {
        out += value.text == "true" ? '1' : '0';
    } else if (type == ColumnType::Integer && value.kind != Kind::Integer) {
        append_whole(out, value.text);  // also text, which ${payload} is
    } else {
        append_escaped(out, value.text);
    }
    return {};
}

Status append_row(std::string& out, Fields& fields, std::span<const Column> columns,
                  std::span<const ColumnType> types) {
    const std::size_t begin = out.size();
    for (std::size_t i = 0; i < columns.size(); ++i) {
        if (i > 0) out += '\t';
        const Result<Value> value = columns[i].value.evaluate(fields);
        const Status status = value.ok() ? append_field(out, *value, types[i], columns[i].document)
                                         : Status(value.error());
        if (status.ok()) continue;
        out.resize(begin);
        return unfit(fmt::format("column {}: {}", columns[i].name, status.error().message));
    }
    out += '\n';
    return {};
}

}  // namespace quorate::broker::connector::postgres
