#include "broker/connector/postgres/copy_row.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "broker/connector/template/json_document.h"
#include "broker/connector/template/value_readers.h"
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

// ISO 8601 stays as it is: the column's type decides what an offset, or the lack of one, means.
Status convert_time(const Value& value, std::string& out) {
    const std::optional<Instant> time = read_time(value.text);
    if (!time && value.kind != Value::Kind::Text) return unfit("the value is not a time");
    if (!time) return {};
    const std::size_t begin = value.text.find_first_not_of(" \t\r\n");
    const std::size_t end = value.text.find_last_not_of(" \t\r\n") + 1;
    if (!time->zoneless &&
        parse_number<double>(std::string_view(value.text).substr(begin, end - begin))) {
        out = time_text(*time);
    } else if (value.text.find(',') != std::string::npos) {
        out = value.text;
        std::ranges::replace(out, ',', '.');
    }
    return {};
}

// JSON has one kind of number, so 21.0 is an integer. The server refuses 21.5.
void convert_whole(std::string_view text, std::string& out) {
    constexpr double kExactMax = 9'007'199'254'740'991.0;
    const std::optional<double> real = parse_number<double>(text);
    if (real && std::abs(*real) <= kExactMax && std::trunc(*real) == *real)
        out = std::to_string(static_cast<int64_t>(*real));
}

Status convert_json(const Value& value, bool document, std::string& out) {
    if (value.kind == Value::Kind::Time || (value.kind == Value::Kind::Text && !document)) {
        append_json_string(out, value.text, JsonEscapes::LowerHex);
    } else if (scan_json(value.text) == JsonScan::TooDeep) {
        return unfit(fmt::format("the JSON nests more than {} levels deep", kJsonNestingMax));
    }
    return {};
}

// Puts the text for the server into `out`, or leaves that empty if the value's own text is right.
Status convert(const Value& value, ScalarType type, bool document, std::string& out) {
    using Kind = Value::Kind;
    const bool wants_number = type == ScalarType::Integer || type == ScalarType::Number;
    if (type == ScalarType::Bytea) {
        out = "\\x";
        append_hex(out, value.text);
    } else if (value.kind == Kind::Bytes) {
        return unfit("the value is not UTF-8, which only bytea can hold");
    } else if (value.text.find('\0') != std::string::npos) {
        return unfit("the value contains a NUL byte, which only bytea can hold");
    } else if (type == ScalarType::Json) {
        return convert_json(value, document, out);
    } else if (type == ScalarType::Time && value.kind != Kind::Time) {
        return convert_time(value, out);
    } else if (type == ScalarType::Boolean) {
        if (const std::optional<bool> flag = read_boolean(value.text)) out = *flag ? "t" : "f";
    } else if (wants_number && (value.text == "true" || value.text == "false")) {
        out = value.text == "true" ? "1" : "0";
    } else if (type == ScalarType::Integer && value.kind != Kind::Integer) {
        convert_whole(value.text, out);  // also text, which ${payload} is
    }
    return {};
}

// The size of the first of these elements of a JSON array, which have no white space.
std::size_t element_size(std::string_view elements) {
    std::size_t depth = 0;
    bool in_string = false;
    for (std::size_t i = 0; i < elements.size(); ++i) {
        const char each = elements[i];
        if (each == '"') in_string = !in_string;
        if (each == '\\') ++i;
        if (in_string) continue;
        if (each == '[' || each == '{') ++depth;
        if (each == ']' || each == '}') --depth;
        if (each == ',' && depth == 0) return i;
    }
    return elements.size();
}

Status append_element(std::string& out, std::string_view json, ScalarType type) {
    const Result<JsonDocument> parsed = JsonDocument::parse(json);
    if (!parsed.ok()) return parsed.error();
    const Value value = parsed->find("");
    if (value.kind == Value::Kind::Null) {
        out += "NULL";
        return {};
    }
    std::string converted;
    if (Status fits = convert(value, type, false, converted); !fits.ok()) return fits;
    out += '"';
    for (const char each : converted.empty() ? value.text : converted) {
        if (each == '"' || each == '\\') out += '\\';
        out += each;
    }
    out += '"';
    return {};
}

// `json` is an array as JsonDocument writes it, which limits its depth.
Status append_array(std::string& out, std::string_view json, ScalarType type) {
    out += '{';
    for (std::string_view rest = json.substr(1, json.size() - 2); !rest.empty();) {
        const std::string_view element = rest.substr(0, element_size(rest));
        rest.remove_prefix(std::min(element.size() + 1, rest.size()));
        const bool dimension = element.starts_with('[') && type != ScalarType::Json;
        Status fits =
            dimension ? append_array(out, element, type) : append_element(out, element, type);
        if (!fits.ok()) return fits;
        if (!rest.empty()) out += ',';
    }
    out += '}';
    return {};
}

// What is no JSON array may be one in PostgreSQL's own syntax.
Status convert_array(const Value& value, ScalarType type, std::string& out) {
    if (const Result<JsonDocument> parsed = JsonDocument::parse(value.text); parsed.ok()) {
        const Value whole = parsed->find("");
        if (whole.kind == Value::Kind::Json && whole.text.starts_with('['))
            return append_array(out, whole.text, type);
    }
    return convert(value, ScalarType::Other, false, out);
}

}  // namespace

Status append_field(std::string& out, const Value& value, ColumnType type, bool document) {
    if (value.kind == Value::Kind::Null) {
        out += "\\N";
        return {};
    }
    std::string converted;
    Status fits = type.array ? convert_array(value, type.scalar, converted)
                             : convert(value, type.scalar, document, converted);
    if (fits.ok()) append_escaped(out, converted.empty() ? value.text : converted);
    return fits;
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

std::vector<std::optional<std::string>> split_row(std::string_view line) {
    std::vector<std::optional<std::string>> fields;
    while (!line.empty()) {
        const std::string_view text = line.substr(0, line.find_first_of("\t\n"));
        line.remove_prefix(std::min(text.size() + 1, line.size()));
        fields.emplace_back();
        if (text == "\\N") continue;
        std::string& field = fields.back().emplace();
        for (std::size_t i = 0; i < text.size(); ++i) {
            const bool escaped = text[i] == '\\' && i + 1 < text.size();
            const char each = escaped ? text[++i] : text[i];
            field += !escaped      ? each
                     : each == 't' ? '\t'
                     : each == 'n' ? '\n'
                     : each == 'r' ? '\r'
                                   : each;
        }
    }
    return fields;
}

}  // namespace quorate::broker::connector::postgres
