#include "broker/history/history_position.h"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

#include "broker/config/units.h"
#include "proto/base/number.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kClusterDigits = 16;
constexpr uint64_t kEndOfYear9999Ms = 253'402'300'799'999;

// Takes `-` and the decimal number behind it from the front of `text`.
template <typename Number>
bool take_position_part(std::string_view& text, Number& out) {
    if (!text.starts_with('-')) return false;
    const std::string_view digits = text.substr(1, text.find('-', 1) - 1);
    text.remove_prefix(1 + digits.size());
    return read_number(digits, out);
}

// In `form`, 0 stands for any digit.
bool has_form(std::string_view text, std::string_view form) {
    return std::ranges::equal(text, form, [](char found, char wanted) {
        if (wanted == '0') return found >= '0' && found <= '9';
        return found == wanted || (wanted == 'T' && (found == 't' || found == ' '));
    });
}

int two_digits(std::string_view text, std::size_t at) {
    return (text[at] - '0') * 10 + (text[at + 1] - '0');
}

// Rounds up, so that an inclusive start and an exclusive end both select by the exact time.
std::optional<std::chrono::milliseconds> take_fraction(std::string_view& text) {
    if (!text.starts_with('.')) return std::chrono::milliseconds(0);
    const std::string_view digits = text.substr(1, text.find_first_not_of("0123456789", 1) - 1);
    if (digits.empty()) return std::nullopt;
    text.remove_prefix(1 + digits.size());
    int ms = 0;
    for (std::size_t at = 0; at < 3; ++at)
        ms = ms * 10 + (at < digits.size() ? digits[at] - '0' : 0);
    if (digits.find_first_not_of('0', 3) != std::string_view::npos) ++ms;
    return std::chrono::milliseconds(ms);
}

std::optional<std::chrono::minutes> parse_utc_offset(std::string_view text) {
    if (text == "Z" || text == "z") return std::chrono::minutes(0);
    if (!has_form(text, "+00:00") && !has_form(text, "-00:00")) return std::nullopt;
    if (two_digits(text, 1) > 23 || two_digits(text, 4) > 59) return std::nullopt;
    const std::chrono::minutes offset(two_digits(text, 1) * 60 + two_digits(text, 4));
    return text.front() == '-' ? -offset : offset;
}

// A time before 1970 gives 0.
std::optional<uint64_t> parse_rfc3339(std::string_view text) {
    namespace chrono = std::chrono;
    constexpr std::string_view kForm = "0000-00-00T00:00:00";
    if (!has_form(text.substr(0, kForm.size()), kForm)) return std::nullopt;
    const chrono::year_month_day date =
        chrono::year(two_digits(text, 0) * 100 + two_digits(text, 2)) / two_digits(text, 5) /
        two_digits(text, 8);
    const int hour = two_digits(text, 11);
    const int minute = two_digits(text, 14);
    const int second = two_digits(text, 17);  // 60 is a leap second
    if (!date.ok() || hour > 23 || minute > 59 || second > 60) return std::nullopt;
    text.remove_prefix(kForm.size());
    const auto fraction = take_fraction(text);
    const auto offset = parse_utc_offset(text);
    if (!fraction || !offset) return std::nullopt;
    const chrono::milliseconds time = chrono::sys_days(date).time_since_epoch() +
                                      chrono::seconds((hour * 60 + minute) * 60 + second) +
                                      *fraction - *offset;
    return static_cast<uint64_t>(std::max<int64_t>(0, time.count()));
}

}  // namespace

std::string format_position(const HistoryPosition& position) {
    return fmt::format("{}-{}-{}-{}", position.cluster, position.shard.value(),
                       position.session.value(), position.number);
}

std::optional<HistoryPosition> parse_position(std::string_view text) {
    if (text.find_first_not_of("0123456789abcdef") != kClusterDigits) return std::nullopt;
    std::string_view rest = text.substr(kClusterDigits);
    uint32_t shard = 0;
    uint64_t session = 0;
    uint64_t number = 0;
    if (!take_position_part(rest, shard) || !take_position_part(rest, session) ||
        !take_position_part(rest, number) || !rest.empty() || session == 0) {
        return std::nullopt;
    }
    return HistoryPosition{std::string(text.substr(0, kClusterDigits)), ShardId(shard),
                           SessionId(session), number};
}

std::optional<uint64_t> parse_history_time(std::string_view text, uint64_t now_ms) {
    if (const auto time = parse_rfc3339(text)) return time;
    if (text.starts_with('-')) text.remove_prefix(1);
    // A number without a unit could be meant as a year or as Unix time.
    if (is_bare_number(text)) return std::nullopt;
    const std::optional<Milliseconds> duration = parse_duration(text);
    if (!duration || *duration == kNever) return std::nullopt;
    return now_ms - std::min(now_ms, static_cast<uint64_t>(duration->count()));
}

std::string format_history_time(uint64_t time_ms) {
    namespace chrono = std::chrono;
    const chrono::sys_time<chrono::milliseconds> time(
        chrono::milliseconds(static_cast<int64_t>(std::min(time_ms, kEndOfYear9999Ms))));
    const chrono::sys_days day = chrono::floor<chrono::days>(time);
    const chrono::year_month_day date(day);
    const chrono::hh_mm_ss<chrono::milliseconds> of_day(time - day);
    return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", static_cast<int>(date.year()),
                       static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                       of_day.hours().count(), of_day.minutes().count(), of_day.seconds().count(),
                       of_day.subseconds().count());
}

}  // namespace quorate::broker
