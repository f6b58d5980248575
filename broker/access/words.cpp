#include "broker/access/words.h"

#include <algorithm>

#include <fmt/format.h>

#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {

std::string_view take_word(std::string_view& line) {
    const std::string_view word = line.substr(0, line.find_first_of(" \t"));
    line = trim_blanks(line.substr(word.size()));
    return word;
}

std::string quoted_text(std::string_view text) {
    constexpr std::size_t kBytesMax = 80;
    std::size_t size = std::min(text.size(), kBytesMax);
    while (size > 0 && size < text.size() && (text[size] & 0xC0) == 0x80)
        --size;
    std::string start(text.substr(0, size));
    if (!mqtt::valid_utf8_payload(start))
        std::ranges::replace_if(
            start, [](char c) { return (c & 0x80) != 0; }, '?');
    return fmt::format("{:?}{}", start, size < text.size() ? "..." : "");
}

std::string_view hidden_flaw(std::string_view text) {
    const auto has = [text](std::string_view part) { return text.find(part) != text.npos; };
    if (!mqtt::valid_utf8_payload(text)) return "is not UTF-8; save the file as UTF-8";
    if (has("\xC2\xA0") || has("\xE2\x80\x8B") || has("\xEF\xBB\xBF"))
        return "has a no-break or zero-width space; type it again";
    if (text.starts_with("\xE2\x80\x9C") || text.starts_with("\xE2\x80\x9E") ||
        text.starts_with("\xE2\x80\x98"))
        return "includes its typographic quotes; use plain quotes";
    if (trim_blanks(text) != text) return "begins or ends with a blank; remove it";
    return {};
}

std::string unknown_word(std::string_view expected, std::string_view word) {
    const std::string_view flaw = hidden_flaw(word);
    if (flaw.empty()) return std::string(expected);
    return fmt::format("{}; {} {}", expected, quoted_text(word), flaw);
}

}  // namespace quorate::broker
