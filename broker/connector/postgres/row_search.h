// Finds the rows of one message that the server refuses, so that the others can be written.
//
// Pure: the caller runs the trials.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <vector>

namespace quorate::broker::connector::postgres {

// Whether the server would take these rows together. None ends the search.
using RowTrial = std::function<std::optional<bool>(std::span<const std::size_t> rows)>;

// Whether it takes one of a few single rows. They stand for all, so that a fault of the set-up does
// not cost a trial for each of thousands of rows.
[[nodiscard]] bool takes_a_row(std::size_t count, const RowTrial& trial);

struct RowFindings {
    std::vector<std::size_t> refused;  // rising; incomplete if the search was ended
    // Not empty: the rows are refused only behind these, as duplicates are.
    std::vector<std::size_t> beside;
};
// Requires: the server has refused all `count` rows together, and they are several.
[[nodiscard]] RowFindings find_refused_rows(std::size_t count, const RowTrial& trial);

}  // namespace quorate::broker::connector::postgres
