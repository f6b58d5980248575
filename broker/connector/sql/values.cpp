#include "broker/connector/sql/values.h"

#include <cmath>
#include <iterator>

#include <sqlite3.h>

#include <fmt/format.h>

#include "broker/connector/sql/sql_limits.h"
#include "proto/base/json_string.h"
#include "proto/base/number.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::sqlite {
namespace {

constexpr unsigned kJsonSubtype = 'J';

Status append_real(std::string& out, double number) {
    if (!std::isfinite(number)) return invalid("JSON cannot hold an infinite number");
    const std::size_t begin = out.size();
    fmt::format_to(std::back_inserter(out), "{}", number);
    if (out.find_first_of(".e", begin) == std::string::npos) out += ".0";
    return {};
}

Status append_quoted(std::string& out, std::string_view text) {
    if (!mqtt::valid_utf8_payload(text)) return invalid("JSON cannot hold text that is not UTF-8");
    append_json_string(out, text);
    return {};
}

// SQLite would take a null pointer for NULL.
const char* data_of(std::string_view bytes) {
    return bytes.empty() ? "" : bytes.data();
}

}  // namespace

std::string_view bytes_of(sqlite3_value* value) {
    const void* const data = sqlite3_value_type(value) == SQLITE_BLOB
                                 ? sqlite3_value_blob(value)
                                 : static_cast<const void*>(sqlite3_value_text(value));
    if (data == nullptr) return {};
    return {static_cast<const char*>(data), static_cast<std::size_t>(sqlite3_value_bytes(value))};
}

bool is_marked_json(sqlite3_value* value) {
    return sqlite3_value_type(value) == SQLITE_TEXT && sqlite3_value_subtype(value) == kJsonSubtype;
}

Status append_as_json(std::string& out, sqlite3_value* value, bool is_json) {
    Status appended;
    const int type = sqlite3_value_type(value);
    if (type == SQLITE_BLOB) return invalid("JSON cannot hold a blob; use hex() or to_base64()");
    if (type == SQLITE_NULL) {
        out += "null";
    } else if (type == SQLITE_INTEGER) {
        out += fmt::format_int(sqlite3_value_int64(value)).c_str();
    } else if (type == SQLITE_FLOAT) {
        appended = append_real(out, sqlite3_value_double(value));
    } else if (is_json) {
        out += bytes_of(value);
    } else {
        appended = append_quoted(out, bytes_of(value));
    }
    if (out.size() > kValueBytesMax) return invalid(kValueTooLarge);
    return appended;
}

Status append_as_key(std::string& out, sqlite3_value* value) {
    const int type = sqlite3_value_type(value);
    if (type != SQLITE_TEXT && type != SQLITE_INTEGER)
        return invalid("the key of an object must be text or an integer");
    Status appended = append_quoted(out, bytes_of(value));
    out += ':';
    return appended;
}

void append_node(std::string& out, const JsonDocument& document, uint32_t node) {
    const Value::Kind kind = document.kind(node);
    if (kind == Value::Kind::Text) return append_json_string(out, document.text(node));
    if (kind != Value::Kind::Json) {
        out += kind == Value::Kind::Null ? "null" : document.text(node);
        return;
    }
    const bool object = document.is_object(node);
    out += object ? '{' : '[';
    const std::size_t begin = out.size();
    for (const uint32_t child : document.children(node)) {
        if (out.size() != begin) out += ',';
        if (object) {
            append_json_string(out, document.key(child));
            out += ':';
        }
        append_node(out, document, child);
    }
    out += object ? '}' : ']';
}

std::string_view type_of_node(const JsonDocument& document, uint32_t node) {
    const Value::Kind kind = document.kind(node);
    if (kind == Value::Kind::Json) return document.is_object(node) ? "object" : "array";
    if (kind == Value::Kind::Boolean) return document.text(node);
    if (kind == Value::Kind::Integer) return "integer";
    if (kind == Value::Kind::Real) return "real";
    return kind == Value::Kind::Null ? "null" : "text";
}

void return_text(sqlite3_context* context, std::string_view text) {
    sqlite3_result_text64(context, data_of(text), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

void return_blob(sqlite3_context* context, std::string_view bytes) {
    sqlite3_result_blob64(context, data_of(bytes), bytes.size(), SQLITE_TRANSIENT);
}

void return_bytes(sqlite3_context* context, std::string_view bytes) {
    if (mqtt::valid_utf8_payload(bytes)) return return_text(context, bytes);
    return_blob(context, bytes);
}

void return_json(sqlite3_context* context, std::string_view json) {
    return_text(context, json);
    mark_result_as_json(context);
}

void mark_result_as_json(sqlite3_context* context) {
    sqlite3_result_subtype(context, kJsonSubtype);
}

void return_node(sqlite3_context* context, const JsonDocument& document, uint32_t node) {
    const Value::Kind kind = document.kind(node);
    const std::string_view text = document.text(node);
    if (kind == Value::Kind::Null) return sqlite3_result_null(context);
    if (kind == Value::Kind::Text) return return_text(context, text);
    if (kind == Value::Kind::Boolean) return sqlite3_result_int(context, text == "true" ? 1 : 0);
    if (kind == Value::Kind::Json) {
        std::string json;
        append_node(json, document, node);
        return return_json(context, json);
    }
    return_number(context, text);
}

void return_number(sqlite3_context* context, std::string_view text) {
    constexpr std::size_t kUint64Digits = 20;
    if (const auto integer = parse_number<int64_t>(text))
        return sqlite3_result_int64(context, *integer);
    // SQLite has no unsigned integers. A text too is greater than all that it has.
    if (text.size() <= kUint64Digits && text.find_first_of("-.eE") == text.npos)
        return return_json(context, text);
    // The reader has refused what is too large, so only what is too small is out of range.
    sqlite3_result_double(context, parse_number<double>(text).value_or(0));
}

}  // namespace quorate::broker::connector::sqlite
