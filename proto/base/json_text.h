// Checks JSON from outside before it is parsed into a tree, which is copied and printed
// recursively.
//
// Thread: any; a pure function. Errors: InvalidArgument as "FILE:LINE: cause".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proto/base/result.h"

namespace quorate {

inline constexpr std::size_t kJsonNestingMax = 64;

// `text` is one JSON value whose arrays and objects nest at most `nesting_max` deep. The message
// never quotes the text, which may hold keys. `file` is for messages.
[[nodiscard]] Status check_json(std::string_view text, std::string_view file,
                                std::size_t nesting_max = kJsonNestingMax);

enum class JsonScan : uint8_t {
    Parsable,
    TooDeep,  // beyond kJsonNestingMax
    HasNul,   // which a parser would take for the end
};

// A quick look at brackets and quotes alone, for callers whose own parser checks the syntax.
[[nodiscard]] JsonScan scan_json(std::string_view text);

}  // namespace quorate
