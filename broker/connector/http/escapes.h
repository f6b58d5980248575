// Makes any bytes a value in a URL, an HTTP header or JSON. Pure.
#pragma once

#include <string>
#include <string_view>

namespace quorate::broker::connector {

// Percent-encodes all but the unreserved characters of RFC 3986.
void append_url_escaped(std::string& out, std::string_view bytes);
// Percent-encodes all but visible ASCII, and also % " , ; and the backslash.
void append_header_escaped(std::string& out, std::string_view bytes);
// With its quotes. Requires: UTF-8.
void append_json_quoted(std::string& out, std::string_view text);
// The standard alphabet, with padding.
void append_padded_base64(std::string& out, std::string_view bytes);

}  // namespace quorate::broker::connector
