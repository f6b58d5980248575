// Durations, sizes and rates as people write them, both ways.
//
// Thread: any; pure functions. Errors: nothing is returned for what is malformed or overflows.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/config/config.h"

namespace quorate::broker {

// For messages.
inline constexpr std::string_view kDurationUnitNames = "ms, s, m or min, h, d, w, y";
inline constexpr std::string_view kSizeUnitNames = "B, KiB, MiB, GiB, TiB, kB, MB, GB, TB";

// `true`, `yes`, `y`, `on`, `1` and their opposites, in any case.
[[nodiscard]] std::optional<bool> parse_boolean(std::string_view text);
// `250ms`, `30 s`, `1.5h`, `1h30m`, `2w`, `1y` (365 days), or a number of seconds; not rounded.
[[nodiscard]] std::optional<long double> parse_milliseconds(std::string_view text);
// The same in whole milliseconds, or `never`.
[[nodiscard]] std::optional<Milliseconds> parse_duration(std::string_view text);
// `512`, `64KiB`, `1.5GiB`, `10 Mi`; without the i, units are powers of 1000: `10MB`, `64k`.
[[nodiscard]] std::optional<ByteSize> parse_size(std::string_view text);
// `100/s`, `10/min`, `5/30s`, `off`; the period is from 1s to 1h.
[[nodiscard]] std::optional<Rate> parse_rate(std::string_view text);
// `1MiB/s`, `60MB/min`, `off`.
[[nodiscard]] std::optional<ByteRate> parse_byte_rate(std::string_view text);
// `always`, `interval:100ms`.
[[nodiscard]] std::optional<SyncPolicy> parse_sync(std::string_view text);
// A number without a unit.
[[nodiscard]] bool is_bare_number(std::string_view text);
// Decimal digits only.
[[nodiscard]] std::optional<uint64_t> parse_count(std::string_view text);
// Also hexadecimal after 0x, as in YAML.
[[nodiscard]] std::optional<uint64_t> parse_integer(std::string_view text);

[[nodiscard]] std::string duration_text(Milliseconds value);
[[nodiscard]] std::string size_text(ByteSize value);
[[nodiscard]] std::string rate_text(Rate value);
[[nodiscard]] std::string byte_rate_text(ByteRate value);
[[nodiscard]] std::string sync_text(const SyncPolicy& value);

}  // namespace quorate::broker
