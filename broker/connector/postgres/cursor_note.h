// How far the database has confirmed a cursor, as the session keeps it for later holders. The queue
// cannot tell them, because it also loses messages that are filtered, purged or dropped.
//
// Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/number.h"

namespace quorate::broker::connector::postgres {

struct CursorNote {
    uint64_t table = 0;   // a hash of the cursor table's name
    uint64_t before = 0;  // the numbers above it are confirmed, through `last`
    uint64_t last = 0;
    std::string stream;

    [[nodiscard]] std::string text() const {
        return std::to_string(table) + "," + std::to_string(before) + "," + std::to_string(last) +
               "," + stream;
    }

    [[nodiscard]] static std::optional<CursorNote> parse(std::string_view text) {
        std::array<uint64_t, 3> numbers{};
        for (uint64_t& each : numbers) {
            const std::size_t comma = text.find(',');
            const auto number = parse_number<uint64_t>(text.substr(0, comma));
            if (comma == std::string_view::npos || !number) return std::nullopt;
            each = *number;
            text.remove_prefix(comma + 1);
        }
        return CursorNote{numbers[0], numbers[1], numbers[2], std::string(text)};
    }
};

}  // namespace quorate::broker::connector::postgres
