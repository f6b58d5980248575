#include "broker/security/cluster_bans.h"

#include <charconv>

namespace quorate::broker {
namespace {

constexpr std::string_view kPrefix = "#ban client ";  // part of the stored format

}  // namespace

ClusterBans bans_among(const cluster::MetaUsers& users) {
    ClusterBans out;
    for (const auto& [name, text] : users) {
        if (!name.starts_with(kPrefix)) continue;
        auto until_ms = std::chrono::milliseconds::max().count();
        std::from_chars(text.data(), text.data() + text.size(), until_ms);
        out.emplace(name.substr(kPrefix.size()), until_ms);
    }
    return out;
}

UserOrder ban_order(const std::string& client_id, std::optional<std::chrono::milliseconds> until) {
    UserOrder order{std::string(kPrefix) + client_id, std::nullopt};
    if (until) order.text = std::to_string(until->count());
    return order;
}

}  // namespace quorate::broker
