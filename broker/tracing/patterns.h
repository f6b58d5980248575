// What administrators may write for a text that they look for.
//
// Pure. Thread: any.
#pragma once

#include <optional>
#include <string_view>

#include "proto/base/text.h"

namespace quorate::broker {

// `*` stands for any characters; an empty pattern fits everything. Takes no longer than the product
// of both lengths.
[[nodiscard]] inline bool fits(std::string_view pattern, std::string_view text) {
    return pattern.empty() || matches_pattern(pattern, text);
}

// The one text that fits, if the pattern has no `*`. An index can find it.
[[nodiscard]] inline std::optional<std::string_view> only_fit(std::string_view pattern) {
    if (pattern.empty() || pattern.contains('*')) return std::nullopt;
    return pattern;
}

}  // namespace quorate::broker
