#include "broker/security/cluster_tokens.h"

#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace quorate::broker {
namespace {

constexpr std::string_view kPrefix = "#token ";  // part of the stored format: "ROLE HASH UNTIL"

}  // namespace

std::vector<IssuedToken> tokens_among(const cluster::MetaUsers& users) {
    std::vector<IssuedToken> out;
    users.scan(kPrefix, [&out](const cluster::UserTable::Entry& entry) {
        if (!entry.first.starts_with(kPrefix)) return false;
        IssuedToken& token = out.emplace_back();
        token.name = entry.first.substr(kPrefix.size());
        int64_t until_ms = 0;
        std::istringstream(entry.second) >> token.role >> token.hash >> until_ms;
        token.until = std::chrono::milliseconds(until_ms);
        return true;
    });
    return out;
}

UserOrder token_order(const IssuedToken& token) {
    UserOrder order{std::string(kPrefix) + token.name, std::nullopt};
    if (!token.hash.empty())
        order.text = token.role + " " + token.hash + " " + std::to_string(token.until.count());
    return order;
}

bool RestoredTokens::keeps(std::string_view record) {
    if (!record.starts_with(kPrefix)) return true;
    if (++count_ <= kNamesMax) names_.emplace_back(record.substr(kPrefix.size()));
    return keep_;
}

std::string RestoredTokens::report() const {
    if (count_ == 0) return {};
    const std::string tokens =
        fmt::format("{} issued admin token{} ({}{})", count_, count_ == 1 ? "" : "s",
                    fmt::join(names_, ", "), count_ > kNamesMax ? ", ..." : "");
    if (keep_) {
        return fmt::format("kept {}; revoke again any that was revoked after the backup\n", tokens);
    }
    return fmt::format(
        "revoked {}; issue new ones with `quoratectl token issue` on this machine, or restore "
        "with --keep-tokens\n",
        tokens);
}

}  // namespace quorate::broker
