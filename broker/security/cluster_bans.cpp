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
            const std::string* const text = records->find(ban_prefix(user).append(name));
            return text != nullptr ? end_of_ban(*text) : BanList::Time(0);
        }));
}

ClusterBans bans_among(const cluster::MetaUsers& users) {
    ClusterBans out;
    for (const auto& [key, text] : users.entries().below(kBanKeyPrefix)) {
        if (auto banned = banned_under(key)) out.emplace(std::move(*banned), end_of_ban(text));
    }
    return out;
}

UserOrder ban_order(const Banned& banned, std::optional<std::chrono::milliseconds> until) {
    UserOrder order{ban_prefix(banned.user) + banned.name, std::nullopt};
    if (until) order.text = std::to_string(until->count());
    return order;
}

}  // namespace quorate::broker
