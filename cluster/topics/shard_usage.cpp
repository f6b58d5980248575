#include "cluster/topics/shard_usage.h"

#include <utility>

#include "cluster/topics/retained_table.h"

namespace quorate::cluster {

StoredUsage& ShardUsage::counts_of(std::string_view tenant) {
    auto found = tenants_.find(tenant);
    if (found == tenants_.end()) found = tenants_.try_emplace(std::string(tenant)).first;
    if (!std::exchange(found->second.changed, true)) changed_.push_back(&*found);
    return found->second.now;
}

void ShardUsage::add(std::string_view tenant, const StoredUsage& change) {
    if (!tenant.empty()) counts_of(tenant).add(change);
}

void ShardUsage::forget_retained(std::string_view tenant) {
    const auto found = tenants_.find(tenant);
    if (found == tenants_.end()) return;
    const StoredUsage& now = found->second.now;
    add(tenant, {.retained = -now.retained, .retained_bytes = -now.retained_bytes});
}

// Prefixes do not overlap, so a tenant that comes or goes changes no other's counts.
void ShardUsage::recount(const RetainedTable& retained) {
    TenantPrefixes prefixes = tracker_->prefixes(version_);
    version_ = prefixes.version;
    owner_of_ = std::move(prefixes.owner_of);
    if (retained.size() == 0) return;
    const auto count = [&](const TopicRange& range, std::string_view only) {
        if (!owner_of_) return;
        (void)retained.walk(range, UINT32_MAX, [&](auto topic, uint32_t bytes, bool exempt) {
            if (!exempt && (only.empty() || owner_of_(topic) == only))
                add_retained(topic, 1, bytes);
        });
    };
    if (!prefixes.changed) {
        for (const auto& [name, counts] : tenants_)
            forget_retained(name);
        return count({}, {});
    }
    for (const auto& [name, prefix] : *prefixes.changed) {
        forget_retained(name);
        for (const TopicRange& range : topics_of_tenant(name, prefix))
            count(range, name);
    }
}

void ShardUsage::tell(Tenants::value_type& tenant, const StoredUsage& change, int64_t held,
                      int64_t led) {
    if (tracker_ == nullptr || (held == 0 && led == 0) || change == StoredUsage()) return;
    if (tenant.second.sink == nullptr) tenant.second.sink = tracker_->sink_of(tenant.first);
    tenant.second.sink->stored_changed(change, held, led);
}

void ShardUsage::report() {
    for (Tenants::value_type* const tenant : changed_) {
        Counts& counts = tenant->second;
        StoredUsage change = counts.now;
        change.add(std::exchange(counts.reported, counts.now), -1);
        counts.changed = false;
        tell(*tenant, change, role_ != UsageRole::None ? 1 : 0, role_ == UsageRole::Leader ? 1 : 0);
        if (counts.now == StoredUsage()) tenants_.erase(tenants_.find(tenant->first));
    }
    changed_.clear();
    last_session_ = SessionId();
}

void ShardUsage::set_role(UsageRole role) {
    report();
    const auto step = [&](UsageRole least) {
        return (role >= least ? 1 : 0) - (role_ >= least ? 1 : 0);
    };
    for (Tenants::value_type& tenant : tenants_)
        tell(tenant, tenant.second.now, step(UsageRole::Follower), step(UsageRole::Leader));
    if (tracker_ != nullptr) tracker_->replicas_changed(step(UsageRole::Follower));
    role_ = role;
}

}  // namespace quorate::cluster
