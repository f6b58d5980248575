// Lines, names and wildcard patterns in text that operators and clients supply.
//
// Thread: any; pure functions. Errors: none.
#pragma once

#include <algorithm>
#include <string_view>

namespace quorate {

// Removes the first line from `text` and returns it without its LF or CR LF.
[[nodiscard]] inline std::string_view take_line(std::string_view& text) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (line.ends_with('\r')) line.remove_suffix(1);
    return line;
}

// From 1 to `bytes_max` bytes, none of them an ASCII control character.
[[nodiscard]] inline bool is_printable_name(std::string_view text, std::size_t bytes_max) {
    return !text.empty() && text.size() <= bytes_max && std::ranges::none_of(text, [](char c) {
        return static_cast<unsigned char>(c) < 0x20 || c == 0x7F;
    });
}

// `*` matches any run of characters.
// The parts between stars are taken leftmost first, which never needs to backtrack.
[[nodiscard]] inline bool matches_pattern(std::string_view pattern, std::string_view name) {
    std::size_t star = pattern.find('*');
    if (star == std::string_view::npos) return pattern == name;
    if (!name.starts_with(pattern.substr(0, star))) return false;
    name.remove_prefix(star);
    pattern.remove_prefix(star + 1);
    while ((star = pattern.find('*')) != std::string_view::npos) {
        const std::size_t found = name.find(pattern.substr(0, star));
        if (found == std::string_view::npos) return false;
        name.remove_prefix(found + star);
        pattern.remove_prefix(star + 1);
    }
    return name.ends_with(pattern);
}

}  // namespace quorate
