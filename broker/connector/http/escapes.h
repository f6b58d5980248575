// Makes any bytes a value in a URL or an HTTP header. Pure.
#pragma once

#include <string>
#include <string_view>

namespace quorate::broker::connector {

// Percent-encodes all but the unreserved characters of RFC 3986.
void append_url_escaped(std::string& out, std::string_view bytes);
// Percent-encodes all but visible ASCII, and also % " , ; and the backslash.
void append_header_escaped(std::string& out, std::string_view bytes);

}  // namespace quorate::broker::connector
