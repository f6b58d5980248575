#include "broker/connector/template/value_readers.h"

#include <algorithm>
#include <array>
#include <chrono>

#include <fmt/format.h>

#include "proto/base/ascii.h"
#include "proto/base/number.h"

namespace quorate::broker::connector {
namespace {

constexpr int64_t kSecondsPerDay = 86'400;
constexpr int64_t kStartOfYear1 = -62'135'596'800;
constexpr int64_t kStartOfYear10000 = 253'402'300'800;
constexpr uint32_t kNanosecondsPerSecond = 1'000'000'000;
constexpr int kNanosecondDigits = 9;

std::string_view without_blanks(std::string_view text) {
    constexpr std::string_view kBlanks = " \t\r\n";
    text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
    return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

// Takes a text from its front.
class TimeScanner {
  public:
    explicit TimeScanner(std::string_view text) : rest_(text) {}

    [[nodiscard]] bool done() const { return rest_.empty(); }
    [[nodiscard]] bool at_digit() const { return !done() && rest_[0] >= '0' && rest_[0] <= '9'; }
    bool skip(std::string_view any_of) {
        if (done() || any_of.find(rest_.front()) == std::string_view::npos) return false;
        rest_.remove_prefix(1);
        return true;
    }
    std::string_view digits(std::size_t count_max = std::string_view::npos) {
        const std::string_view out =
            rest_.substr(0, std::min(count_max, rest_.find_first_not_of("0123456789")));
        rest_.remove_prefix(out.size());
        return out;
    }
    // Exactly `count` digits.
    [[nodiscard]] bool field(std::size_t count, int max, int& out) {
        const std::string_view text = digits(count);
        return text.size() == count && read_number(text, out) && out <= max;
    }
    [[nodiscard]] std::string_view rest() const { return rest_; }

  private:
    std::string_view rest_;
};

// The number of `count` digits from `from` on. Beyond both ends of `digits` stand zeros.
int64_t number_at(std::string_view digits, int64_t from, int64_t count) {
    int64_t out = 0;
    for (int64_t at = from; at < from + count; ++at) {
        const bool inside = at >= 0 && at < std::ssize(digits);
        out = 10 * out + (inside ? digits[static_cast<std::size_t>(at)] - '0' : 0);
    }
    return out;
}

// How many of the digits before the point are parts of a second.
int64_t subsecond_digits(TimeUnit unit, int64_t whole_digits) {
    if (unit != TimeUnit::Automatic) return 3 * (static_cast<int64_t>(unit) - 1);
    return std::clamp<int64_t>((whole_digits - 9) / 3, 0, 3) * 3;
}

// By decimal digits, since a double would turn 1700000000.1 into 1700000000.099999905.
std::optional<Instant> read_unix_time(std::string_view text, TimeUnit unit) {
    constexpr int64_t kSecondDigitsMax = 12;
    TimeScanner in(text);
    const bool negative = in.skip("-");
    std::string digits(in.digits());
    if (digits.empty()) return std::nullopt;
    int64_t point = std::ssize(digits);
    if (in.skip(".")) digits += in.digits();
    if (in.skip("eE")) {
        const bool down = in.skip("-");
        if (!down) in.skip("+");
        const std::optional<int> exponent = parse_number<int>(in.digits(3));
        if (!exponent) return std::nullopt;
        point += down ? -*exponent : *exponent;
    }
    if (!in.done()) return std::nullopt;
    const std::size_t zeros = digits.find_first_not_of('0');
    if (zeros == std::string::npos) return Instant{};
    digits.erase(0, zeros);
    point -= static_cast<int64_t>(zeros);
    point -= subsecond_digits(unit, point);
    if (point > kSecondDigitsMax) return std::nullopt;
    Instant out{number_at(digits, 0, point),
                static_cast<uint32_t>(number_at(digits, point, kNanosecondDigits))};
    if (!negative) return out;
    if (out.nanoseconds == 0) return Instant{-out.seconds};
    return Instant{-out.seconds - 1, kNanosecondsPerSecond - out.nanoseconds};
}

bool scan_date(TimeScanner& in, Instant& out) {
    int year = 0;
    int month = 0;
    int day = 0;
    if (!in.field(4, 9999, year)) return false;
    const bool dashes = in.skip("-");
    if (!in.field(2, 12, month) || in.skip("-") != dashes || !in.field(2, 31, day)) return false;
    const std::chrono::year_month_day date = std::chrono::year(year) / month / day;
    if (!date.ok()) return false;
    out.seconds = std::chrono::sys_days(date).time_since_epoch().count() * kSecondsPerDay;
    return true;
}

bool scan_time_of_day(TimeScanner& in, Instant& out) {
    int hour = 0;
    int minute = 0;
    int second = 0;
    if (!in.field(2, 23, hour)) return false;
    const bool colons = in.skip(":");
    if (!in.field(2, 59, minute)) return false;
    if (colons ? in.skip(":") : in.at_digit()) {
        if (!in.field(2, 60, second)) return false;  // 60 is a leap second
        if (in.skip(".,")) {
            if (!in.at_digit()) return false;
            out.nanoseconds = static_cast<uint32_t>(number_at(in.digits(), 0, kNanosecondDigits));
        }
    }
    out.seconds += (hour * 60 + minute) * 60 + second;
    return true;
}

// With the end of the text.
bool scan_offset(TimeScanner& in, Instant& out) {
    out.zoneless = in.done();
    in.skip(" ");
    if (in.done() || in.rest() == "UTC") return true;
    if (in.skip("Zz")) return in.done();
    const bool west = in.skip("-");
    int hours = 0;
    int minutes = 0;
    if ((!west && !in.skip("+")) || !in.field(2, 23, hours)) return false;
    if ((in.skip(":") || !in.done()) && !in.field(2, 59, minutes)) return false;
    const int64_t offset = (int64_t{hours} * 60 + minutes) * 60;
    out.seconds += west ? offset : -offset;
    return in.done();
}

std::optional<Instant> read_iso_time(std::string_view text) {
    TimeScanner in(text);
    Instant out;
    if (!scan_date(in, out)) return std::nullopt;
    if (!in.done() && (!in.skip("Tt ") || !scan_time_of_day(in, out))) return std::nullopt;
    if (!scan_offset(in, out)) return std::nullopt;
    return out;
}

}  // namespace

std::optional<Instant> read_time(std::string_view text, TimeUnit unit) {
    text = without_blanks(text);
    std::optional<Instant> out = unit == TimeUnit::Automatic ? read_iso_time(text) : std::nullopt;
    if (!out) out = read_unix_time(text, unit);
    if (!out) out = read_iso_time(text);
    if (!out || out->seconds < kStartOfYear1 || out->seconds >= kStartOfYear10000)
        return std::nullopt;
    return out;
}

std::string time_text(const Instant& time) {
    namespace chrono = std::chrono;
    const chrono::sys_seconds at{chrono::seconds(time.seconds)};
    const chrono::sys_days day = chrono::floor<chrono::days>(at);
    const chrono::year_month_day date(day);
    const chrono::hh_mm_ss<chrono::seconds> clock(at - day);
    return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}Z", static_cast<int>(date.year()),
                       static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                       clock.hours().count(), clock.minutes().count(), clock.seconds().count(),
                       time.nanoseconds / 1000);
}

std::optional<bool> read_boolean(std::string_view text) {
    using Words = std::array<std::string_view, 6>;
    constexpr Words kTrue{"true", "t", "yes", "y", "on", "1"};
    constexpr Words kFalse{"false", "f", "no", "n", "off", "0"};
    text = without_blanks(text);
    if ((text.starts_with("0.0") || text.starts_with("1.0")) &&
        text.find_first_not_of('0', 2) == std::string_view::npos)
        text = text.substr(0, 1);
    const auto is_text = [text](std::string_view word) { return equals_without_case(text, word); };
    if (std::ranges::any_of(kTrue, is_text)) return true;
    if (std::ranges::any_of(kFalse, is_text)) return false;
    return std::nullopt;
}

}  // namespace quorate::broker::connector
