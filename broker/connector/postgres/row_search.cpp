#include "broker/connector/postgres/row_search.h"

#include <algorithm>
#include <array>
#include <utility>

namespace quorate::broker::connector::postgres {
namespace {

// `cumulative`: each trial begins with the rows that have been taken.
RowFindings bisect_rows(std::size_t count, const RowTrial& trial, bool cumulative) {
    RowFindings found;
    std::vector<std::pair<std::size_t, std::size_t>> ranges{{count / 2, count}, {0, count / 2}};
    while (!ranges.empty()) {
        const auto [begin, end] = ranges.back();
        ranges.pop_back();
        std::vector<std::size_t> rows = found.beside;
        for (std::size_t row = begin; row < end; ++row)
            rows.push_back(row);
        const std::optional<bool> taken = trial(rows);
        if (!taken) break;
        if (*taken) {
            if (cumulative) found.beside = std::move(rows);
        } else if (end - begin == 1) {
            found.refused.push_back(begin);
        } else {
            const std::size_t middle = begin + (end - begin) / 2;
            ranges.emplace_back(middle, end);
            ranges.emplace_back(begin, middle);
        }
    }
    return found;
}

}  // namespace

bool takes_a_row(std::size_t count, const RowTrial& trial) {
    constexpr std::size_t kSamplesMax = 32;
    const std::size_t samples = std::min(count, kSamplesMax);
    for (std::size_t i = 0; i < samples; ++i) {
        // One from each stretch, at a place that shifts so as to miss no repeating pattern.
        const std::size_t row = i * count / samples + i % (count / samples);
        const std::optional<bool> taken = trial(std::array{row});
        if (!taken || *taken) return taken.has_value();
    }
    return false;
}

RowFindings find_refused_rows(std::size_t count, const RowTrial& trial) {
    RowFindings alone = bisect_rows(count, trial, false);
    return alone.refused.empty() ? bisect_rows(count, trial, true) : std::move(alone);
}

}  // namespace quorate::broker::connector::postgres
