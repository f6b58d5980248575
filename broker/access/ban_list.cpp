#include "broker/access/ban_list.h"

#include <algorithm>
#include <utility>

#include "broker/access/ban_line.h"
#include "broker/access/rule_warnings.h"

namespace quorate::broker {
namespace {

bool holds_name(const std::map<std::string, BanList::Time, std::less<>>& names,
                std::string_view name, BanList::Time now) {
    const auto found = names.find(name);
    return found != names.end() && now < found->second;
}

}  // namespace

Result<BanList> BanList::parse(std::string_view text, const std::string& file) {
    BanList out;
    out.file_ = file;
    RuleWarnings doubts(file);
    const Status read = for_each_line(text, file, [&](const TextLine& line) -> Status {
        const Result<BanLine> ban = parse_ban_line(line);
        if (!ban) return ban.error();
        if (out.ranges_.size() + ban->addresses.size() > kRangesMax)
            return line.error("expected at most 4096 addresses and networks");
        for (const AddressRange& range : ban->addresses)
            out.ranges_.push_back({range, ban->until});
        for (const std::string& name : ban->names) {
            Time& known = (ban->kind == BanLine::Kind::User ? out.users_ : out.client_ids_)[name];
            known = std::max(known, ban->until);
        }
        if (!ban->warning.empty()) doubts.add(line.number, ban->warning);
        if (ban->until != Time::max()) out.ends_.push_back({line.number, ban->until});
        return {};
    });
    if (!read.ok()) return read.error();
    out.warnings_ = doubts.list();
    return out;
}

std::vector<std::string> BanList::warnings(Time now) const {
    RuleWarnings ended(file_);
    for (const End& end : ends_) {
        if (end.until <= now)
            ended.add(end.line, "the ban has ended; remove the line, or correct its time");
    }
    std::vector<std::string> all = ended.list();
    all.insert(all.begin(), warnings_.begin(), warnings_.end());
    return all;
}

BanList BanList::joined(std::shared_ptr<const BanList> of_file, Lookup more) {
    BanList out;
    out.of_file_ = std::move(of_file);
    out.more_ = std::move(more);
    return out;
}

bool BanList::holds(std::string_view user, std::string_view client_id, const PeerAddress& address,
                    Time now) const {
    if (more_ && (now < more_(true, user) || now < more_(false, client_id))) return true;
    const BanList& own = of_file_ != nullptr ? *of_file_ : *this;
    return holds_name(own.users_, user, now) || holds_name(own.client_ids_, client_id, now) ||
           std::ranges::any_of(own.ranges_, [&](const Range& range) {
               return now < range.until && range.addresses.holds(address);
           });
}

std::size_t BanList::size() const {
    return users_.size() + client_ids_.size() + ranges_.size();
}

}  // namespace quorate::broker
