// Durations as an operator types and reads them.
//
// Pure. Thread: any. Errors: nothing is returned for what is malformed or out of range.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::ctl {

// In seconds, written as in the configuration: `30s`, `1h30m`, `1.5d`, `2w`, or a plain number.
[[nodiscard]] std::optional<double> parse_duration(std::string_view text);
// Whether a duration ends with a unit.
[[nodiscard]] bool has_time_unit(std::string_view text);
// A duration rounded to whole seconds; at least 1.
[[nodiscard]] std::optional<uint32_t> parse_seconds(std::string_view text);
// Rounded down to the largest unit that leaves at least 2: `119s`, `2m`, `47h`, `31d`.
[[nodiscard]] std::string rounded_duration(uint64_t seconds);
// From `now` to a time as the service writes it; negative for the past.
[[nodiscard]] std::optional<int64_t> seconds_until(const std::string& rfc3339, int64_t now);

}  // namespace quorate::ctl
