// The topic filter `$history/NAME/[prefixed/]START/FILTER`, by which a client reads a history.
//
// Pure. Thread: any. Errors: nothing is returned for a text of another form.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/history/history_position.h"

namespace quorate::broker {

struct HistoryFilter {
    enum class Start : uint8_t {
        Earliest,
        Latest,
        PastTime,    // `since_ms`
        FutureTime,  // the same
        Position,    // behind `after`
    };
    std::string name;
    Start start = Start::Earliest;
    uint64_t since_ms = 0;
    HistoryPosition after{};
    std::string topics{};  // FILTER: valid, and not shared
    std::string prefix{};  // of each delivered topic: with `prefixed`, all that precedes FILTER
};

// NAME, whatever follows it. Empty: the filter is not below `$history/`.
[[nodiscard]] std::string_view history_name_of(std::string_view filter);
// `now_ms` is the wall clock, in ms since the Unix epoch.
[[nodiscard]] std::optional<HistoryFilter> parse_history_filter(std::string_view filter,
                                                                uint64_t now_ms);

}  // namespace quorate::broker
