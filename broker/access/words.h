// Words of ACL and ban files, and how messages show them.
//
// Thread: any; pure functions. Errors: none.
#pragma once

#include <string>
#include <string_view>

namespace quorate::broker {

// Removes the first word and the blanks after it. Requires: `line` is trimmed.
[[nodiscard]] std::string_view take_word(std::string_view& line);

// In double quotes and cut if long, with characters that do not print written as escapes.
[[nodiscard]] std::string quoted_text(std::string_view text);

// Why a name or topic is probably not what its author saw on the screen; empty: no such reason.
[[nodiscard]] std::string_view hidden_flaw(std::string_view text);

// `expected`, and the hidden flaw of the word that was found instead, if it has one.
[[nodiscard]] std::string unknown_word(std::string_view expected, std::string_view word);

}  // namespace quorate::broker
