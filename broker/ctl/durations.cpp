#include "broker/ctl/durations.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <ctime>

namespace quorate::ctl {
namespace {

struct TimeUnit {
    char suffix;
    uint32_t seconds;
};
constexpr std::array<TimeUnit, 4> kTimeUnits{{{'d', 86'400}, {'h', 3600}, {'m', 60}, {'s', 1}}};

}  // namespace

std::optional<double> parse_duration(std::string_view text) {
    const std::size_t whole = text.size();
    double seconds = 0;
    do {
        // from_chars() would also take a sign, inf and nan.
        if (text.find_first_of(".0123456789") != 0) return std::nullopt;
        double number = 0;
        const auto [rest, failure] =
            std::from_chars(text.data(), text.data() + text.size(), number);
        if (failure != std::errc()) return std::nullopt;
        const auto length = static_cast<std::size_t>(rest - text.data());
        if (length == whole) return number;
        text.remove_prefix(length);
        const bool millis = text.starts_with("ms");
        const auto unit =
            std::ranges::find(kTimeUnits, text.empty() ? '?' : text[0], &TimeUnit::suffix);
        if (unit == kTimeUnits.end()) return std::nullopt;
        seconds += millis ? number / 1000 : number * unit->seconds;
        text.remove_prefix(millis ? 2 : 1);
    } while (!text.empty());
    return seconds;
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
