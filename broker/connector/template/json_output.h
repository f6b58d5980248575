// Writes text as JSON. Pure.
#pragma once

#include <string>
#include <string_view>

namespace quorate::broker::connector {

// With its quotes. Requires: `text` is UTF-8.
void append_json_string(std::string& out, std::string_view text);

}  // namespace quorate::broker::connector
