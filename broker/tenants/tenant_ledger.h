// `TenantLedger`: the accounts of all tenants on this node.
//
// Thread: any. Owner: the broker; it outlives the cluster and the loops. Bounded: an account for
// each tenant, and for a removed one while it has a client or a session.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "broker/tenants/tenant_account.h"
#include "broker/tenants/tenant_table.h"
#include "cluster/topics/tenant_meter.h"

namespace quorate::broker {

class TenantLedger final : public cluster::TenantMeter {
  public:
    // Null: none exists.
    void follow(std::shared_ptr<const TenantTable> tenants);
    [[nodiscard]] std::shared_ptr<const TenantTable> tenants() const;
    // It is made if there is none, since shards are loaded before the tenants are known.
    [[nodiscard]] std::shared_ptr<TenantAccount> account(std::string_view tenant);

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
    std::map<std::string, std::shared_ptr<TenantAccount>, std::less<>> accounts_;
};

}  // namespace quorate::broker
