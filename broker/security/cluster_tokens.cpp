#include "broker/security/cluster_tokens.h"

#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/crypto.h>

namespace quorate::broker {
namespace {

constexpr std::string_view kPrefix = "#token ";  // part of the stored format: "ROLE HASH UNTIL"

IssuedToken token_of(const cluster::UserTable::Entry& entry) {
    IssuedToken token;
    token.name = entry.first.substr(kPrefix.size());
    int64_t until_ms = 0;
    std::istringstream(entry.second) >> token.role >> token.hash >> until_ms;
    token.until = std::chrono::milliseconds(until_ms);
    return token;
}

}  // namespace

std::vector<IssuedToken> tokens_among(const cluster::MetaUsers& users) {
    std::vector<IssuedToken> out;
    for (const cluster::UserTable::Entry& entry : users.entries().below(kPrefix))
        out.push_back(token_of(entry));
    return out;
}

std::size_t token_count(const cluster::MetaUsers& users) {
    return static_cast<std::size_t>(std::ranges::distance(users.entries().below(kPrefix)));
}

std::optional<IssuedToken> token_named(const cluster::MetaUsers& users, std::string_view name) {
    const auto* const entry = users.entries().find(std::string(kPrefix).append(name));
    return entry != nullptr ? std::optional(token_of(*entry)) : std::nullopt;
}

std::optional<IssuedToken> token_with_hash(const cluster::MetaUsers& users, std::string_view hash) {
    for (const cluster::UserTable::Entry& entry : users.entries().below(kPrefix)) {
        std::string_view stored = entry.second;
        stored.remove_prefix(stored.find(' ') + 1);
        stored = stored.substr(0, stored.find(' '));
        if (stored.size() == hash.size() &&
            CRYPTO_memcmp(stored.data(), hash.data(), hash.size()) == 0)
            return token_of(entry);
    }
    return std::nullopt;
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
