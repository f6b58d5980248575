// Durations as an operator types and reads them.
//
// Pure. Thread: any. Errors: nothing is returned for what is malformed or out of range.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::ctl {

// `90s`, `15m`, `12h`, `30d` in seconds; at least 1. The unit is required.
[[nodiscard]] std::optional<uint32_t> parse_seconds(std::string_view text);
// Rounded down to the largest unit that leaves at least 2: `119s`, `2m`, `47h`, `31d`.
[[nodiscard]] std::string rounded_duration(uint64_t seconds);

}  // namespace quorate::ctl
