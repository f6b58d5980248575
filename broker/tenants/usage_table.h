// `UsageTable`: the usage of all tenants on this node.
//
// Thread: any. Owner: the broker; it outlives the cluster and the loops. Bounded: an entry for
// each tenant, and for a removed one while it has a client or a session.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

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

    void sessions_changed(std::string_view tenant, int difference) override;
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
    std::atomic<bool> has_tenants_{false};
    std::atomic<uint64_t> version_{0};
    mutable std::mutex mutex_;  // guards the rest
    std::shared_ptr<const TenantTable> tenants_;
    std::map<std::string, std::shared_ptr<TenantUsage>, std::less<>> usages_;
};

}  // namespace quorate::broker
