#include "broker/security/cluster_bans.h"

#include <charconv>

namespace quorate::broker {
namespace {

// Part of the stored format.
std::string ban_prefix(bool user) {
    return user ? "#ban user " : "#ban client ";
}

}  // namespace

ClusterBans bans_among(const cluster::MetaUsers& users) {
    ClusterBans out;
    for (const bool user : {false, true}) {
        const std::string prefix = ban_prefix(user);
        users.scan(prefix, [&](const cluster::UserTable::Entry& entry) {
            const auto& [name, text] = entry;
            if (!name.starts_with(prefix)) return false;
            auto until_ms = std::chrono::milliseconds::max().count();
            std::from_chars(text.data(), text.data() + text.size(), until_ms);
            out.emplace(Banned{user, name.substr(prefix.size())}, until_ms);
            return true;
        });
    }
    return out;
}

UserOrder ban_order(const Banned& banned, std::optional<std::chrono::milliseconds> until) {
    UserOrder order{ban_prefix(banned.user) + banned.name, std::nullopt};
    if (until) order.text = std::to_string(until->count());
    return order;
}

}  // namespace quorate::broker
