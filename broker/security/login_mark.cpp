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
    if (busy_ || !config.cluster.clustered() || !config.has_logins()) return;
    if (!surely_unmarked(cluster_)) {
        thread_ = nullptr;
        return;
    }
    const auto now = std::chrono::steady_clock::now();
    if (now < next_try_) return;
    next_try_ = now + std::chrono::seconds(1);
    if (thread_ == nullptr) thread_ = std::make_unique<WorkPool>("login-mark", 1, 4);
    busy_ = true;
    const bool taken = thread_->submit([this] {
        // The next call sees whether it was stored.
        (void)cluster_.change_users_briefly({{cluster::kLoginsKey, "1"}});
        busy_ = false;
    });
    if (!taken) busy_ = false;
}

}  // namespace quorate::broker
