// A number that is all of a text, in the syntax of std::from_chars. Thread: any.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace quorate {

// An integer may have a `base`. False: `out` has no meaning.
template <typename Number, typename... Base>
[[nodiscard]] bool read_number(std::string_view text, Number& out, Base... base) {
    const char* const end = text.data() + text.size();
    const auto read = std::from_chars(text.data(), end, out, base...);
    return read.ec == std::errc() && read.ptr == end;
}

template <typename Number, typename... Base>
[[nodiscard]] std::optional<Number> parse_number(std::string_view text, Base... base) {
    Number number{};
    return read_number(text, number, base...) ? std::optional(number) : std::nullopt;
}

}  // namespace quorate
