// `UsageTable`: the usage of all tenants on this node.
//
// Thread: any. Owner: the broker; it outlives the cluster and the loops. Bounded: an entry for
// each tenant, and for a removed one while it has a client or stores anything.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "broker/tenants/tenant_table.h"
#include "broker/tenants/tenant_usage.h"
#include "cluster/topics/usage_tracker.h"

namespace quorate::broker {

class UsageTable final : public cluster::UsageTracker {
  public:
    // Null: none exists.
    void follow(std::shared_ptr<const TenantTable> tenants);
    [[nodiscard]] std::shared_ptr<const TenantTable> tenants() const;
    // It is made if there is none, since shards are loaded before the tenants are known.
    [[nodiscard]] std::shared_ptr<TenantUsage> of(std::string_view tenant);
    [[nodiscard]] UsageTotals totals_of(std::string_view tenant) const;
    // The tenants whose usage or record has changed since the last call.
    [[nodiscard]] std::vector<std::string> take_changed();
    // Drops the entry of a tenant that does not exist. False: something still counts in it.
    [[nodiscard]] bool forget(std::string_view tenant);
    // Counts the shards that have a replica on this node.
    [[nodiscard]] uint32_t replicas() const { return static_cast<uint32_t>(replicas_.load()); }

    [[nodiscard]] std::shared_ptr<cluster::UsageSink> sink_of(std::string_view tenant) override {
        return of(tenant);
    }
    void replicas_changed(int difference) override { replicas_ += difference; }
    [[nodiscard]] cluster::TenantPrefixes prefixes(uint64_t since_version) const override;
    [[nodiscard]] bool has_tenants() const override {
        return has_tenants_.load(std::memory_order_relaxed);
    }
    [[nodiscard]] bool may_retain(std::string_view topic, uint64_t bytes,
                                  std::optional<uint64_t> replaced) override;
    [[nodiscard]] uint64_t version() const override {
        return version_.load(std::memory_order_acquire);
    }
    [[nodiscard]] cluster::TenantLookup lookup() const override;

  private:
    struct PrefixChange {
        uint64_t version = 0;
        std::string name;
        std::string prefix;
    };

    ChangedTenants changed_;
    std::atomic<int> replicas_{0};
    std::atomic<bool> has_tenants_{false};
    std::atomic<uint64_t> version_{0};
    mutable std::mutex mutex_;  // guards the rest
    std::shared_ptr<const TenantTable> tenants_;
    std::deque<PrefixChange> prefix_changes_;  // the newest
    uint64_t oldest_version_ = 0;              // that they tell all changes from
    std::map<std::string, std::shared_ptr<TenantUsage>, std::less<>> usages_;
};

}  // namespace quorate::broker
