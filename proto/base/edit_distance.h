// For suggestions after a misspelt name.
//
// Thread: any; a pure function. Errors: none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

namespace quorate {

// Takes time in the product of both lengths, so callers bound them.
[[nodiscard]] inline std::size_t levenshtein_distance(std::string_view from, std::string_view to) {
    std::vector<std::size_t> row(to.size() + 1);
    for (std::size_t i = 0; i <= to.size(); ++i)
        row[i] = i;
    for (std::size_t i = 1; i <= from.size(); ++i) {
        std::size_t diagonal = row[0];
        row[0] = i;
        for (std::size_t j = 1; j <= to.size(); ++j) {
            const std::size_t above = row[j];
            const std::size_t change = diagonal + (from[i - 1] == to[j - 1] ? 0U : 1U);
            row[j] = std::min({row[j - 1] + 1, above + 1, change});
            diagonal = above;
        }
    }
    return row[to.size()];
}

}  // namespace quorate
