// Shortens text that a client chose, for an answer of bounded size. Thread: any; pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace quorate::mqtt {

// At most `bytes_max` bytes of it, followed by "..." if it is longer. UTF-8 stays valid.
[[nodiscard]] inline std::string cut_text(std::string_view text, std::size_t bytes_max) {
    if (text.size() <= bytes_max) return std::string(text);
    while (bytes_max > 0 && (static_cast<unsigned char>(text[bytes_max]) & 0xC0U) == 0x80U)
        --bytes_max;
    std::string out(bytes_max + 3, '.');
    text.copy(out.data(), bytes_max);
    return out;
}

}  // namespace quorate::mqtt
