// Positions and times in a history, as people and clients write them.
//
// Pure. Thread: any. Errors: nothing is returned for a text of another form.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/ids.h"

namespace quorate::broker {

// Has the form of a connector's ${id}. Number 0 stands before the first message.
struct HistoryPosition {
    std::string cluster;  // 16 hex digits; see on_timeline()
    ShardId shard;
    SessionId session;
    uint64_t number = 0;
};
[[nodiscard]] std::string format_position(const HistoryPosition& position);
[[nodiscard]] std::optional<HistoryPosition> parse_position(std::string_view text);

// RFC 3339, or a duration before `now_ms` such as 12h or -12h. In ms since the Unix epoch.
[[nodiscard]] std::optional<uint64_t> parse_history_time(std::string_view text, uint64_t now_ms);
// RFC 3339 in UTC, with milliseconds.
[[nodiscard]] std::string format_history_time(uint64_t time_ms);

}  // namespace quorate::broker
