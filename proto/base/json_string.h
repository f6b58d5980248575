// Writes text as a JSON string, with its quotes. DEL and all beyond ASCII are not escaped.
//
// Thread: any; pure functions. Errors: none. Spec: RFC 8259 §7.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate {

// How control characters are spelt. A parser reads all alike, but the bytes that a sink writes are
// part of a release.
enum class JsonEscapes : uint8_t {
    Short,     // \n, \r and \t; the others as LowerHex
    LowerHex,  // \u000a
    UpperHex,  // \u000A
};

// Requires: `text` is UTF-8.
void append_json_string(std::string& out, std::string_view text,
                        JsonEscapes escapes = JsonEscapes::Short);
// For any bytes: what is not UTF-8 becomes U+FFFD. As Short, with \b and \f too.
[[nodiscard]] std::string json_string(std::string_view text);

}  // namespace quorate
