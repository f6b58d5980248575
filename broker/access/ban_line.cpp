#include "broker/access/ban_line.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/access/words.h"
#include "proto/base/ascii.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kBanForm = "expected user NAME, client ID or address NETWORK";
constexpr std::string_view kBanTimeForm =
    "expected a date or a time with its zone after \"until\", such as 2027-01-31, "
    "2027-01-31T12:00:00Z or 2027-01-31T12:00:00+01:00";

// Removes `form` from the start of `text`, where 0 stands for a digit; returns the digits.
std::optional<int> take_digits(std::string_view& text, std::string_view form) {
    if (text.size() < form.size()) return std::nullopt;
    int value = 0;
    for (std::size_t i = 0; i < form.size(); ++i) {
        const bool digit = text[i] >= '0' && text[i] <= '9';
        if (form[i] == '0' ? !digit : text[i] != form[i]) return std::nullopt;
        if (digit) value = 10 * value + (text[i] - '0');
    }
    text.remove_prefix(form.size());
    return value;
}

// "z", "+01:00" or "-0500", as the time ahead of UTC.
std::optional<std::chrono::minutes> parse_zone(std::string_view text) {
    if (text == "z" || text == "utc") return std::chrono::minutes(0);
    if (!text.starts_with('+') && !text.starts_with('-')) return std::nullopt;
    const int sign = text.front() == '-' ? -1 : 1;
    text.remove_prefix(1);
    const auto zone = take_digits(text, text.size() == 4 ? "0000" : "00:00");
    if (!zone || !text.empty() || *zone / 100 > 23 || *zone % 100 > 59) return std::nullopt;
    return std::chrono::minutes(sign * (*zone / 100 * 60 + *zone % 100));
}

// RFC 3339, with optional seconds; a date alone is the end of that day in UTC. strptime() would
// take February 30 and has no fractions.
std::optional<std::chrono::milliseconds> parse_ban_time(std::string_view written) {
    using namespace std::chrono;
    const std::string lower = lower_case(written);
    std::string_view text = lower;
    const auto digits = take_digits(text, "0000-00-00");
    if (!digits) return std::nullopt;
    const year_month_day date = year(*digits / 10'000) / (*digits / 100 % 100) / (*digits % 100);
    if (!date.ok()) return std::nullopt;
    const milliseconds midnight = sys_days(date).time_since_epoch();
    if (text.empty()) return midnight + days(1);
    const auto clock = take_digits(text, text.front() == ' ' ? " 00:00" : "t00:00");
    const int second = take_digits(text, ":00").value_or(0);
    if (text.starts_with('.'))
        text.remove_prefix(std::min(text.size(), text.find_first_not_of("0123456789", 1)));
    const auto zone = parse_zone(trim_blanks(text));
    if (!clock || !zone || *clock / 100 > 23 || *clock % 100 > 59 || second > 60)
        return std::nullopt;
    return midnight + hours(*clock / 100) + minutes(*clock % 100) + seconds(second) - *zone;
}

// What follows the first word of a line.
struct BanParts {
    std::string value;
    std::optional<std::string> time;
    bool comment_unclear = false;  // `pump #7` may be a name
};

Result<BanParts> split_quoted(const TextLine& rest) {
    const auto words = split_words(rest);
    if (!words) return words.error();
    BanParts parts{words->front().text, std::nullopt, false};
    if (words->size() == 1) return parts;
    if (lower_case((*words)[1].text) != "until")
        return rest.error("expected \"until\" or a comment after the quotes; write one ban a line");
    parts.time.emplace();
    for (std::size_t i = 2; i < words->size(); ++i)
        *parts.time += (i > 2 ? " " : "") + (*words)[i].text;
    return parts;
}

// Blanks and quotes within an unquoted name are part of it, so split_words() cannot be used.
// With `hash_is_text`, only a # that stands alone begins a comment.
BanParts split_unquoted(std::string_view text, bool hash_is_text) {
    BanParts parts;
    std::size_t end = 0;
    std::size_t until = 0;
    for (std::string_view rest = text; !rest.empty();) {
        const std::size_t at = text.size() - rest.size();
        const std::string_view word = take_word(rest);
        if (word == "#") break;
        if (word.starts_with('#') && at > 0 && !hash_is_text) {
            parts.comment_unclear = until == 0;
            break;
        }
        if (lower_case(word) == "until") until = at;
        end = at + word.size();
    }
    text = text.substr(0, end);
    parts.value = until == 0 ? text : trim_blanks(text.substr(0, until));
    if (until == 0) return parts;
    std::string_view time = trim_blanks(text.substr(until + std::string_view("until").size()));
    if (time.size() > 1 && time.front() == time.back() && (time[0] == '"' || time[0] == '\''))
        time = time.substr(1, time.size() - 2);
    parts.time = time;
    return parts;
}

// Without empty parts.
std::vector<std::string> split_at(std::string_view text, std::string_view separators) {
    std::vector<std::string> parts;
    while (!text.empty()) {
        const std::string_view part = text.substr(0, text.find_first_of(separators));
        text.remove_prefix(std::min(text.size(), part.size() + 1));
        if (!trim_blanks(part).empty()) parts.emplace_back(trim_blanks(part));
    }
    return parts;
}

Status read_ban_addresses(const TextLine& line, std::string_view value, BanLine& ban) {
    for (const std::string& text : split_at(value, ", \t")) {
        if (const auto range = AddressRange::parse(text)) {
            ban.addresses.push_back(*range);
            continue;
        }
        const bool has_address = AddressRange::parse(text.substr(0, text.find('/'))).has_value();
        return line.error(fmt::format(
            "expected an IP address or a network such as 10.0.0.0/8, got {}{}", quoted_text(text),
            has_address ? "; check the prefix length, and set the host bits to 0 to ban the "
                          "network or remove the prefix to ban the one address"
                        : ""));
    }
    return ban.addresses.empty() ? line.error(kBanForm) : Status();
}

Status read_unquoted_name(const TextLine& line, const BanParts& parts, BanLine& ban) {
    const std::string& name = parts.value;
    if (name.find('*') != std::string::npos) {
        return line.error(
            "expected a name, and * is no wildcard; write one line for each name, or quote a name "
            "that contains *");
    }
    const std::vector<std::string> words = split_at(name, " \t");
    for (std::size_t i = 1; i < words.size() && !parts.time; ++i) {
        if (std::string_view word = words[i]; take_digits(word, "0000-00-00")) {
            return line.error(
                "expected \"until\" before the date; quote the name if the date is part of it");
        }
    }
    const bool subject = name.find('=') != std::string::npos;  // CN=a,O=b
    if (!subject && name.find(',') != std::string::npos) {
        for (std::string& each : split_at(name, ","))
            ban.names.push_back(std::move(each));
        ban.warning = fmt::format(
            "{} may be a list or one name, so both are banned; write one line for each name, or "
            "quote the name",
            quoted_text(name));
    } else if (!subject && words.size() > 1) {
        ban.warning = fmt::format(
            "{} is read as one name; quote it if it is, or else write one line for each name",
            quoted_text(name));
    } else if (const std::string_view flaw = hidden_flaw(name); !flaw.empty()) {
        ban.warning = fmt::format("{} {}", quoted_text(name), flaw);
    }
    return {};
}

// In `client pump #7 until ...` the name may be "pump #7".
void add_name_with_hash(std::string_view rest, BanLine& ban) {
    const BanParts whole = split_unquoted(rest, true);
    ban.names.push_back(whole.value);
    if (whole.time) ban.until = parse_ban_time(*whole.time).value_or(ban.until);
    ban.warning = fmt::format(
        "the name may be {} or {}, so both are banned; quote the name, or put a space after the # "
        "of a comment",
        quoted_text(ban.names.front()), quoted_text(whole.value));
}

}  // namespace

Result<BanLine> parse_ban_line(const TextLine& line) {
    TextLine rest = line;
    const std::string kind = lower_case(take_word(rest.text));
    if (kind != "user" && kind != "client" && kind != "address")
        return line.error(unknown_word(kBanForm, kind));
    const bool quoted = rest.text.starts_with('"') || rest.text.starts_with('\'');
    const Result<BanParts> parts =
        quoted ? split_quoted(rest) : Result<BanParts>(split_unquoted(rest.text, false));
    if (!parts) return parts.error();
    if (parts->value.empty()) return line.error(kBanForm);
    BanLine ban;
    if (parts->time) {
        const auto time = parse_ban_time(*parts->time);
        if (!time) return line.error(kBanTimeForm);
        ban.until = *time;
    }
    Status read;
    if (kind == "address") {
        ban.kind = BanLine::Kind::Address;
        read = read_ban_addresses(line, parts->value, ban);
    } else {
        ban.kind = kind == "user" ? BanLine::Kind::User : BanLine::Kind::Client;
        ban.names.push_back(parts->value);
        if (!quoted) read = read_unquoted_name(line, *parts, ban);
        if (parts->comment_unclear) add_name_with_hash(rest.text, ban);
    }
    if (!read.ok()) return read.error();
    return ban;
}

}  // namespace quorate::broker
