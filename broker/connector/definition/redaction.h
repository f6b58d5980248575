// Removes from a definition what may be a key: the values of headers, bodies, user names, the path
// and query of every URL, and constants with names like api_key. Lone placeholders stay.
//
// Thread: any. Errors: none.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/definition/element.h"

namespace quorate::broker::connector {

inline constexpr std::string_view kRedacted = "REDACTED-BY-QUORATE";

struct Redaction {
    bool changed = false;
    std::vector<std::string> likely_keys;  // the headers and parameters whose names say so
};

[[nodiscard]] Redaction redact(Element& connector);

}  // namespace quorate::broker::connector
