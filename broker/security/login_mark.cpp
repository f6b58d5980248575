#include "broker/security/login_mark.h"

namespace quorate::broker {
namespace {

// Until `meta` has reached this start of the node, a missing mark says nothing.
bool surely_unmarked(const cluster::Cluster& cluster) {
    const cluster::BrokerRecords records = cluster.records();
    return records.rules != nullptr && !records.users->contains(cluster::kLoginsKey);
}

}  // namespace

bool may_have_logins(const Config& config, const cluster::Cluster& cluster) {
    return config.has_logins() || (config.cluster.clustered() && !surely_unmarked(cluster));
}

void LoginMark::follow(const Config& config) {
    if (!config.cluster.clustered() || !config.has_logins() || !surely_unmarked(cluster_)) return;
    const auto round = [this]() -> PeriodicThread::Next {
        if (!surely_unmarked(cluster_)) return std::nullopt;
        // The next round sees whether it was stored.
        (void)cluster_.change_users_briefly({{cluster::kLoginsKey, "1"}});
        return std::chrono::seconds(1);
    };
    thread_.try_start({}, round).ignore_because("the next call tries again");
}

}  // namespace quorate::broker
