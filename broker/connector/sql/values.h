// SQLite's values as JSON, and JSON values as SQLite's.
//
// Thread: the connection's. Errors: InvalidArgument.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/connector/template/json_document.h"
#include "proto/base/result.h"

struct sqlite3_context;
struct sqlite3_value;

namespace quorate::broker::connector::sqlite {

inline constexpr const char* kValueTooLarge = "a value is larger than the limit of 1 MiB";

[[nodiscard]] inline Error invalid(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

// Of a text or blob; a number as SQLite prints it. Valid as long as the value is unchanged.
[[nodiscard]] std::string_view bytes_of(sqlite3_value* value);
// Whether it is a text that a JSON function returned as JSON.
[[nodiscard]] bool is_marked_json(sqlite3_value* value);

// A real number gets the fewest digits that read back exactly. Fails for a blob, an infinite
// number, a text that is not UTF-8, and when `out` has become larger than a value may be.
[[nodiscard]] Status append_as_json(std::string& out, sqlite3_value* value, bool is_json);
// As a key, with its colon.
[[nodiscard]] Status append_as_key(std::string& out, sqlite3_value* value);
// Without white space. Of equal keys, only the last one.
void append_node(std::string& out, const JsonDocument& document, uint32_t node);
// As json_type() names it.
[[nodiscard]] std::string_view type_of_node(const JsonDocument& document, uint32_t node);

void return_text(sqlite3_context* context, std::string_view text);
void return_blob(sqlite3_context* context, std::string_view bytes);
// A text if it is UTF-8, else a blob.
void return_bytes(sqlite3_context* context, std::string_view bytes);
void return_json(sqlite3_context* context, std::string_view json);
void mark_result_as_json(sqlite3_context* context);
// `text` is a JSON number.
void return_number(sqlite3_context* context, std::string_view text);
// As ->> does: true and false are 1 and 0, and only an array or object stays JSON.
void return_node(sqlite3_context* context, const JsonDocument& document, uint32_t node);

}  // namespace quorate::broker::connector::sqlite
