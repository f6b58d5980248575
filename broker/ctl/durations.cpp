#include "broker/ctl/durations.h"

#include <array>
#include <cmath>
#include <ctime>

#include "broker/config/units.h"

namespace quorate::ctl {
namespace {

struct TimeUnit {
    char suffix;
    uint32_t seconds;
};
constexpr std::array<TimeUnit, 4> kTimeUnits{{{'d', 86'400}, {'h', 3600}, {'m', 60}, {'s', 1}}};

}  // namespace

std::optional<double> parse_duration(std::string_view text) {
    const std::optional<long double> milliseconds = broker::parse_milliseconds(text);
    if (!milliseconds) return std::nullopt;
    return static_cast<double>(*milliseconds / 1000);
}

bool has_time_unit(std::string_view text) {
    return !broker::is_bare_number(text);
}

std::optional<uint32_t> parse_seconds(std::string_view text) {
    const double seconds = parse_duration(text).value_or(0);
    if (seconds < 1 || seconds > UINT32_MAX) return std::nullopt;
    return static_cast<uint32_t>(std::llround(seconds));
}

std::string rounded_duration(uint64_t seconds) {
    for (const TimeUnit& unit : kTimeUnits) {
        if (seconds / unit.seconds >= 2)
            return std::to_string(seconds / unit.seconds) + unit.suffix;
    }
    return std::to_string(seconds) + 's';
}

std::optional<int64_t> seconds_until(const std::string& rfc3339, int64_t now) {
    std::tm at{};
    if (::strptime(rfc3339.c_str(), "%Y-%m-%dT%H:%M:%SZ", &at) == nullptr) return std::nullopt;
    return ::timegm(&at) - now;
}

}  // namespace quorate::ctl
