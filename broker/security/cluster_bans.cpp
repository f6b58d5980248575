#include "broker/security/cluster_bans.h"

#include <charconv>

namespace quorate::broker {
namespace {

// These two are part of the stored format.
constexpr std::string_view kBanKeyPrefix = "#ban ";

std::string ban_prefix(bool user) {
    return std::string(kBanKeyPrefix) + (user ? "user " : "client ");
}

std::chrono::milliseconds end_of_ban(std::string_view text) {
    auto until_ms = std::chrono::milliseconds::max().count();
    std::from_chars(text.data(), text.data() + text.size(), until_ms);
    return std::chrono::milliseconds(until_ms);
}

}  // namespace

std::optional<Banned> banned_under(std::string_view key) {
    for (const bool user : {false, true}) {
        if (const std::string prefix = ban_prefix(user); key.starts_with(prefix))
            return Banned{user, std::string(key.substr(prefix.size()))};
    }
    return std::nullopt;
}

std::shared_ptr<const BanList> joined_bans(std::shared_ptr<const BanList> of_file,
                                           std::shared_ptr<const cluster::MetaUsers> users) {
    if (users == nullptr || users->entries().below(kBanKeyPrefix).empty()) return of_file;
    return std::make_shared<const BanList>(BanList::joined(
        std::move(of_file), [records = std::move(users)](bool user, std::string_view name) {
            return stored_ban(*records, {user, std::string(name)}).value_or(BanList::Time(0));
        }));
}

ClusterBans bans_among(const cluster::MetaUsers& users, std::string_view start, std::size_t limit,
                       std::chrono::milliseconds ending_after) {
    ClusterBans out;
    for (const bool user : {false, true}) {
        const std::string prefix = ban_prefix(user);
        const std::size_t others = out.size();
        for (const auto& [key, text] : users.entries().below(prefix, start)) {
            if (out.size() - others == limit) break;
            if (const auto until = end_of_ban(text); until > ending_after)
                out.emplace(Banned{user, key.substr(prefix.size())}, until);
        }
    }
    return out;
}

std::size_t ban_count(const cluster::MetaUsers& users) {
    return static_cast<std::size_t>(std::ranges::distance(users.entries().below(kBanKeyPrefix)));
}

std::optional<std::chrono::milliseconds> stored_ban(const cluster::MetaUsers& users,
                                                    const Banned& banned) {
    const std::string* const text = users.find(ban_prefix(banned.user) + banned.name);
    return text != nullptr ? std::optional(end_of_ban(*text)) : std::nullopt;
}

UserOrder ban_order(const Banned& banned, std::optional<std::chrono::milliseconds> until) {
    UserOrder order{ban_prefix(banned.user) + banned.name, std::nullopt};
    if (until) order.text = std::to_string(until->count());
    return order;
}

}  // namespace quorate::broker
