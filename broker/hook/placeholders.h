// The `${name}` places of EMQX's templates.
//
// Thread: any; a pure function.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quorate::broker {

// `text` with value_of(name) in each place; values are not searched for places. Nothing if a place
// is not closed, or value_of() gives nothing.
template <typename ValueOf>
[[nodiscard]] std::optional<std::string> fill_places(std::string_view text, ValueOf value_of) {
    std::string out;
    for (std::size_t open = text.find("${"); open != text.npos; open = text.find("${")) {
        const std::size_t close = text.find('}', open);
        if (close == text.npos) return std::nullopt;
        const std::optional<std::string> value = value_of(text.substr(open + 2, close - open - 2));
        if (!value) return std::nullopt;
        out.append(text.substr(0, open)).append(*value);
        text.remove_prefix(close + 1);
    }
    return out.append(text);
}

}  // namespace quorate::broker
