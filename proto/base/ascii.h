// The case of ASCII letters, whatever the locale. All other bytes stay as they are.
//
// Thread: any; pure functions. Errors: none.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace quorate {

[[nodiscard]] constexpr char to_lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

[[nodiscard]] inline std::string lower_case(std::string_view text) {
    std::string out(text);
    for (char& c : out)
        c = to_lower(c);
    return out;
}

[[nodiscard]] inline bool equals_without_case(std::string_view a, std::string_view b) {
    return std::ranges::equal(a, b, {}, to_lower, to_lower);
}

}  // namespace quorate
