#include "broker/tracing/patterns.h"

#include <cstddef>

namespace quorate::broker {

bool fits(std::string_view pattern, std::string_view text) {
    if (pattern.empty()) return true;
    std::size_t at = 0;
    std::size_t star = std::string_view::npos;
    std::size_t resumed = 0;  // where the last star has taken the text to
    for (std::size_t i = 0; i < text.size();) {
        if (at < pattern.size() && pattern[at] == '*') {
            star = at++;
            resumed = i;
        } else if (at < pattern.size() && pattern[at] == text[i]) {
            ++at;
            ++i;
        } else if (star != std::string_view::npos) {
            at = star + 1;
            i = ++resumed;
        } else {
            return false;
        }
    }
    return pattern.find_first_not_of('*', at) == std::string_view::npos;
}

}  // namespace quorate::broker
