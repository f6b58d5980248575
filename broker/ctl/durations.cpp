#include "broker/ctl/durations.h"

#include <array>
#include <charconv>

namespace quorate::ctl {
namespace {

struct TimeUnit {
    char suffix;
    uint32_t seconds;
};
constexpr std::array<TimeUnit, 4> kTimeUnits{{{'d', 86'400}, {'h', 3600}, {'m', 60}, {'s', 1}}};

}  // namespace

std::optional<uint32_t> parse_seconds(std::string_view text) {
    uint32_t number = 0;
    const char* const end = text.data() + text.size();
    const auto [rest, failure] = std::from_chars(text.data(), end, number);
    if (failure != std::errc() || number == 0 || end - rest != 1) return std::nullopt;
    for (const TimeUnit& unit : kTimeUnits) {
        if (unit.suffix == *rest && number <= UINT32_MAX / unit.seconds)
            return number * unit.seconds;
    }
    return std::nullopt;
}

std::string rounded_duration(uint64_t seconds) {
    for (const TimeUnit& unit : kTimeUnits) {
        if (seconds / unit.seconds >= 2)
            return std::to_string(seconds / unit.seconds) + unit.suffix;
    }
    return std::to_string(seconds) + 's';
}

}  // namespace quorate::ctl
