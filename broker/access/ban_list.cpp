#include "broker/access/ban_list.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "proto/base/text.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kUntil = " until ";

// "2027-01-31T12:00:00Z" (RFC 3339 in UTC, without fractions).
std::optional<BanList::Time> parse_time(std::string_view text) {
    constexpr std::string_view kForm = "0000-00-00T00:00:00Z";
    if (text.size() != kForm.size()) return std::nullopt;
    std::array<int, 6> parts{};
    std::size_t part = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (kForm[i] != '0') {
            if (text[i] != kForm[i]) return std::nullopt;
            ++part;
        } else if (text[i] >= '0' && text[i] <= '9') {
            parts[part] = 10 * parts[part] + (text[i] - '0');
        } else {
            return std::nullopt;
        }
    }
    using namespace std::chrono;
    const year_month_day day(year(parts[0]), month(static_cast<unsigned>(parts[1])),
                             std::chrono::day(static_cast<unsigned>(parts[2])));
    if (!day.ok() || parts[3] > 23 || parts[4] > 59 || parts[5] > 59) return std::nullopt;
    return sys_days(day).time_since_epoch() + hours(parts[3]) + minutes(parts[4]) +
           seconds(parts[5]);
}

bool holds_name(const std::map<std::string, BanList::Time, std::less<>>& names,
                std::string_view name, BanList::Time now) {
    const auto found = names.find(name);
    return found != names.end() && now < found->second;
}

}  // namespace

const char* BanList::add(std::string_view line) {
    Time until = Time::max();
    if (const std::size_t at = line.rfind(kUntil); at != std::string_view::npos) {
        const auto time = parse_time(line.substr(at + kUntil.size()));
        if (!time) return "a time such as 2027-01-31T12:00:00Z after \"until\"";
        until = *time;
        line = line.substr(0, at);
    }
    const std::size_t space = line.find(' ');
    const std::string_view kind = line.substr(0, space);
    const std::string_view value = space == std::string_view::npos ? "" : line.substr(space + 1);
    if (value.empty() || (kind != "user" && kind != "client" && kind != "address")) {
        return "user NAME, client ID or address NETWORK";
    }
    if (kind != "address") {
        Names& names = kind == "user" ? users_ : client_ids_;
        Time& known = names[std::string(value)];
        known = std::max(known, until);
        return nullptr;
    }
    const auto range = AddressRange::parse(value);
    if (!range) return "an IP address or a network such as 10.0.0.0/8";
    if (ranges_.size() == kRangesMax) return "at most 4096 addresses and networks";
    ranges_.push_back({*range, until});
    return nullptr;
}

Result<BanList> BanList::parse(std::string_view text, const std::string& file) {
    BanList out;
    for (std::size_t number = 1; !text.empty(); ++number) {
        std::string_view line = take_line(text);
        while (line.ends_with('\r') || line.ends_with(' '))
            line.remove_suffix(1);
        if (line.empty() || line.starts_with('#')) continue;
        if (const char* expected = out.add(line)) {
            return Error{ErrorCode::InvalidArgument,
                         fmt::format("{}:{}: expected {}", file, number, expected)};
        }
    }
    return out;
}

void BanList::add_client(std::string_view client_id, Time until) {
    Time& known = client_ids_[std::string(client_id)];
    known = std::max(known, until);
}

bool BanList::holds(std::string_view user, std::string_view client_id, const PeerAddress& address,
                    Time now) const {
    return holds_name(users_, user, now) || holds_name(client_ids_, client_id, now) ||
           std::ranges::any_of(ranges_, [&](const Range& range) {
               return now < range.until && range.addresses.holds(address);
           });
}

std::size_t BanList::size() const {
    return users_.size() + client_ids_.size() + ranges_.size();
}

}  // namespace quorate::broker
