// Times and booleans as devices write them. Every sink reads them here, so all take the same forms.
//
// Pure. Errors: none for a text that has no such form.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::broker::connector {

// Of a number since 1970. Automatic goes by its size, which is unambiguous from March 1973 to the
// year 5138.
enum class TimeUnit : uint8_t { Automatic, Seconds, Milliseconds, Microseconds, Nanoseconds };

// In the years 1 to 9999.
struct Instant {
    int64_t seconds = 0;       // since 1970 UTC
    uint32_t nanoseconds = 0;  // after them, also before 1970
    bool zoneless = false;     // the text had no offset, and was read as UTC

    bool operator==(const Instant&) const = default;
};

// Takes a decimal number, or ISO 8601 such as 2026-03-02T08:15:00.25+01:00, 2026-03-02 08:15,
// 20260302T081500Z and 2026-03-02. Without a unit, 20260302 is a date too. Blanks around it are
// ignored, and digits beyond nanoseconds are dropped.
[[nodiscard]] std::optional<Instant> read_time(std::string_view text,
                                               TimeUnit unit = TimeUnit::Automatic);
// RFC 3339 in UTC with microseconds.
[[nodiscard]] std::string time_text(const Instant& time);

// Takes true, t, yes, y, on and 1, or false, f, no, n, off and 0, in any case and between blanks.
// A number may have a fraction of zeros, as in 1.0.
[[nodiscard]] std::optional<bool> read_boolean(std::string_view text);

}  // namespace quorate::broker::connector
