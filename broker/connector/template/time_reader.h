// Times as devices write them. SQL, templates and sinks all read them here.
//
// Pure. Errors: InvalidArgument with a cause that does not quote the text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker::connector {

// Of a number since 1970. Automatic goes by its size, and takes only the years 1980 to 2099: any
// other number is more likely an uptime, an unset clock, or the digits of a date.
enum class TimeUnit : uint8_t { Automatic, Seconds, Milliseconds, Microseconds, Nanoseconds };

inline constexpr const char* kNotATime =
    "the value is not a time in ISO 8601, nor a Unix time from 1980 to 2099; another form needs a "
    "format";

// In the years 1 to 9999.
struct Instant {
    int64_t seconds = 0;       // since 1970 UTC
    uint32_t nanoseconds = 0;  // after them, also before 1970
    bool zoneless = false;     // the text had no offset, and was read as UTC
    int32_t offset_s = 0;      // that the text had, to the east

    [[nodiscard]] int64_t milliseconds() const { return seconds * 1000 + nanoseconds / 1'000'000; }
    bool operator==(const Instant& other) const {
        return seconds == other.seconds && nanoseconds == other.nanoseconds &&
               zoneless == other.zoneless;
    }
};

// Takes a number, or a date that begins with its year or names its month. Without a unit, 20260302
// is a date. Digits beyond nanoseconds are dropped.
[[nodiscard]] std::optional<Instant> read_time(std::string_view text,
                                               TimeUnit unit = TimeUnit::Automatic);

// A format is a unit (s, ms, us, ns), or a pattern such as %d.%m.%Y %H:%M:%S.
[[nodiscard]] Status check_time_format(std::string_view format);
// Requires: the format has passed that check, or is empty for read_time().
[[nodiscard]] Result<Instant> read_time_as(std::string_view text, std::string_view format);

// RFC 3339 in UTC with microseconds.
[[nodiscard]] std::string time_text(const Instant& time);
// ISO 8601 with all its digits, and with its offset or the lack of one.
[[nodiscard]] std::string exact_time_text(const Instant& time);

}  // namespace quorate::broker::connector
