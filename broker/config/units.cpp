#include "broker/config/units.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "proto/base/ascii.h"
#include "proto/base/number.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

struct Unit {
    std::string_view name;
    uint64_t factor;
};

// Largest first, so that writing picks the largest unit that divides the value.
constexpr std::array<Unit, 5> kDurationUnits = {
    {{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1000}, {"ms", 1}}};
constexpr std::array<Unit, 4> kSizeUnits = {
    {{"GiB", uint64_t{1} << 30U}, {"MiB", uint64_t{1} << 20U}, {"KiB", 1024}, {"B", 1}}};
constexpr std::array<Unit, 3> kRatePeriods = {{{"h", 3'600'000}, {"min", 60'000}, {"s", 1000}}};

// What is read besides kDurationUnits; words also in the plural.
constexpr std::array<Unit, 12> kLongDurationUnits = {{{"msec", 1},
                                                      {"sec", 1000},
                                                      {"second", 1000},
                                                      {"min", 60'000},
                                                      {"minute", 60'000},
                                                      {"hr", 3'600'000},
                                                      {"hour", 3'600'000},
                                                      {"day", 86'400'000},
                                                      {"w", 604'800'000},
                                                      {"week", 604'800'000},
                                                      {"y", 31'536'000'000},
                                                      {"year", 31'536'000'000}}};
// Without their B.
constexpr std::array<Unit, 9> kSizePrefixes = {{{"", 1},
                                                {"k", 1000},
                                                {"m", 1'000'000},
                                                {"g", 1'000'000'000},
                                                {"t", 1'000'000'000'000},
                                                {"ki", uint64_t{1} << 10U},
                                                {"mi", uint64_t{1} << 20U},
                                                {"gi", uint64_t{1} << 30U},
                                                {"ti", uint64_t{1} << 40U}}};
constexpr long double kAmountMax = 9e18L;  // below kNever

// The number at the front of `text`, which loses it and the blanks behind it.
std::optional<long double> take_number(std::string_view& text) {
    // from_chars() would also take a sign, inf and nan.
    if (text.find_first_of(".0123456789") != 0) return std::nullopt;
    long double number = 0;
    const auto [rest, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (failure != std::errc{} || number > kAmountMax) return std::nullopt;
    text = trim_blanks(text.substr(static_cast<size_t>(rest - text.data())));
    return number;
}

// Nothing if it overflows, or would become 0, which often means no limit.
std::optional<uint64_t> rounded(long double amount) {
    if (amount > kAmountMax || (amount > 0 && amount < 0.5L)) return std::nullopt;
    return static_cast<uint64_t>(std::llround(amount));
}

template <size_t N>
std::optional<uint64_t> factor_of(const std::array<Unit, N>& units, std::string_view name) {
    for (const Unit& unit : units) {
        if (unit.name == name) return unit.factor;
    }
    return std::nullopt;
}

template <size_t N>
std::string number_with_unit(const std::array<Unit, N>& units, uint64_t value) {
    for (const Unit& unit : units) {
        if (value % unit.factor == 0) return std::to_string(value / unit.factor) += unit.name;
    }
    return std::to_string(value);
}

std::optional<uint64_t> duration_factor(std::string_view written) {
    if (written == "M") return std::nullopt;  // months to some, minutes to others
    std::string name = lower_case(written);
    if (name.size() > 2 && name.ends_with('s')) name.pop_back();
    const std::optional<uint64_t> factor = factor_of(kDurationUnits, name);
    return factor ? factor : factor_of(kLongDurationUnits, name);
}

// What follows the slash of a rate: `s`, `min`, `30s`.
std::optional<Milliseconds> parse_period(std::string_view text) {
    if (is_bare_number(text)) return std::nullopt;
    const std::optional<uint64_t> factor = duration_factor(text);
    const std::optional<Milliseconds> period =
        factor ? Milliseconds(static_cast<int64_t>(*factor)) : parse_duration(text);
    const bool fits = period >= std::chrono::seconds(1) && period <= std::chrono::hours(1);
    return fits ? period : std::nullopt;
}

bool means_no_limit(std::string_view text) {
    const std::string word = lower_case(text);
    return word == "none" || word == "unlimited" || !parse_boolean(word).value_or(true);
}

}  // namespace

std::optional<bool> parse_boolean(std::string_view text) {
    const std::string word = lower_case(text);
    if (word == "true" || word == "yes" || word == "y" || word == "on" || word == "1") return true;
    if (word == "false" || word == "no" || word == "n" || word == "off" || word == "0")
        return false;
    return std::nullopt;
}

std::optional<uint64_t> parse_count(std::string_view text) {
    return parse_number<uint64_t>(text);
}

std::optional<uint64_t> parse_integer(std::string_view text) {
    if (!text.starts_with("0x")) return parse_count(text);
    return parse_number<uint64_t>(text.substr(2), 16);
}

std::optional<long double> parse_milliseconds(std::string_view text) {
    long double sum = 0;
    for (bool first = true; first || !text.empty(); first = false) {
        const std::optional<long double> number = take_number(text);
        if (!number) return std::nullopt;
        if (first && text.empty()) return *number * 1000;
        const std::string_view unit = text.substr(0, text.find_first_of(" \t.0123456789"));
        const std::optional<uint64_t> factor = duration_factor(unit);
        if (!factor) return std::nullopt;
        sum += *number * static_cast<long double>(*factor);
        text = trim_blanks(text.substr(unit.size()));
    }
    return sum;
}

std::optional<Milliseconds> parse_duration(std::string_view text) {
    if (lower_case(text) == "never") return kNever;
    const std::optional<long double> exact = parse_milliseconds(text);
    const std::optional<uint64_t> value = exact ? rounded(*exact) : std::nullopt;
    if (!value) return std::nullopt;
    return Milliseconds(static_cast<int64_t>(*value));
}

std::optional<ByteSize> parse_size(std::string_view text) {
    const bool fraction = text.find('.') != std::string_view::npos;
    const std::optional<long double> number = take_number(text);
    std::string prefix = lower_case(text);
    if (prefix.ends_with('b')) prefix.pop_back();
    const std::optional<uint64_t> factor = factor_of(kSizePrefixes, prefix);
    // 1.000 bytes may be one or a thousand.
    if (!number || !factor || (fraction && *factor == 1)) return std::nullopt;
    const std::optional<uint64_t> value = rounded(*number * static_cast<long double>(*factor));
    if (!value) return std::nullopt;
    return ByteSize{*value};
}

std::optional<Rate> parse_rate(std::string_view text) {
    if (means_no_limit(text)) return Rate{0, Milliseconds(1000)};
    const size_t slash = text.find('/');
    if (slash == std::string_view::npos) return std::nullopt;
    const std::optional<uint64_t> count = parse_count(trim_blanks(text.substr(0, slash)));
    const std::optional<Milliseconds> period = parse_period(trim_blanks(text.substr(slash + 1)));
    if (!count || !period) return std::nullopt;
    return Rate{*count, *period};
}

std::optional<ByteRate> parse_byte_rate(std::string_view text) {
    if (means_no_limit(text)) return ByteRate{};
    const size_t slash = text.find('/');
    if (slash == std::string_view::npos) return std::nullopt;
    const std::string_view amount = trim_blanks(text.substr(0, slash));
    if (amount.ends_with('b')) return std::nullopt;  // Mb/s are bits
    const std::optional<ByteSize> size = parse_size(amount);
    const std::optional<Milliseconds> period = parse_period(trim_blanks(text.substr(slash + 1)));
    if (!size || !period) return std::nullopt;
    const std::optional<uint64_t> value = rounded(static_cast<long double>(size->value) * 1000 /
                                                  static_cast<long double>(period->count()));
    if (!value) return std::nullopt;
    return ByteRate{*value};
}

std::optional<SyncPolicy> parse_sync(std::string_view text) {
    constexpr std::string_view kPrefix = "interval:";
    const std::string word = lower_case(text);
    if (word == "always") return SyncPolicy{};
    if (!word.starts_with(kPrefix)) return std::nullopt;
    text = trim_blanks(text.substr(kPrefix.size()));
    if (is_bare_number(text)) return std::nullopt;  // likely meant as milliseconds
    const std::optional<Milliseconds> interval = parse_duration(text);
    if (!interval || interval->count() < 1 || *interval > Milliseconds(60'000)) {
        return std::nullopt;
    }
    return SyncPolicy{interval};
}

bool is_bare_number(std::string_view text) {
    return take_number(text) && text.empty();
}

std::string duration_text(Milliseconds value) {
    if (value == kNever) return "never";
    if (value.count() == 0) return "0";
    return number_with_unit(kDurationUnits, static_cast<uint64_t>(value.count()));
}

std::string size_text(ByteSize value) {
    return value.value == 0 ? "0" : number_with_unit(kSizeUnits, value.value);
}

std::string rate_text(Rate value) {
    if (value.off()) return "off";
    for (const Unit& period : kRatePeriods) {
        if (static_cast<uint64_t>(value.per.count()) == period.factor) {
            return std::to_string(value.count) + "/" + std::string(period.name);
        }
    }
    return std::to_string(value.count) + "/" + duration_text(value.per);
}

std::string byte_rate_text(ByteRate value) {
    return value.off() ? "off" : size_text({value.per_second}) + "/s";
}

std::string sync_text(const SyncPolicy& value) {
    return value.interval ? "interval:" + duration_text(*value.interval) : "always";
}

}  // namespace quorate::broker
