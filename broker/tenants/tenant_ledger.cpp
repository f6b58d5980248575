#include "broker/tenants/tenant_ledger.h"

#include <utility>

namespace quorate::broker {

// Loops and workers wait for the lock, so it is never held for all tenants at once.
void TenantLedger::follow(std::shared_ptr<const TenantTable> tenants) {
    const std::shared_ptr<const TenantTable> earlier = this->tenants();
    if (tenants == earlier) return;
    for (const Tenant& each : tenants != nullptr ? tenants->all() : std::span<const Tenant>()) {
        const Tenant* const known = earlier != nullptr ? earlier->find(each.record.name) : nullptr;
        if (known == nullptr || known->record.quotas != each.record.quotas)
            account(each.record.name)->set_quotas(each.record.quotas);
    }
    for (const Tenant& each : earlier != nullptr ? earlier->all() : std::span<const Tenant>()) {
        if (tenants != nullptr && tenants->find(each.record.name) != nullptr) continue;
        const std::lock_guard lock(mutex_);
        const auto gone = accounts_.find(each.record.name);
        if (gone->second.use_count() == 1 && !gone->second->has_sessions()) accounts_.erase(gone);
    }
    const std::lock_guard lock(mutex_);
    has_tenants_.store(tenants != nullptr, std::memory_order_relaxed);
    tenants_ = std::move(tenants);
    version_.fetch_add(1, std::memory_order_release);
}

cluster::TenantLookup TenantLedger::lookup() const {
    std::shared_ptr<const TenantTable> now = tenants();
    if (now == nullptr) return {};
    return [table = std::move(now)](std::string_view topic) {
        const Tenant* const owner = table->owner_of(topic);
        return owner != nullptr ? mqtt::key_of_tenant(owner->record.name) : mqtt::TenantKey::None;
    };
}

std::shared_ptr<const TenantTable> TenantLedger::tenants() const {
    const std::lock_guard lock(mutex_);
    return tenants_;
}

std::shared_ptr<TenantAccount> TenantLedger::account(std::string_view tenant) {
    const std::lock_guard lock(mutex_);
    auto found = accounts_.lower_bound(tenant);
    if (found == accounts_.end() || found->first != tenant)
        found = accounts_.emplace_hint(found, tenant, std::make_shared<TenantAccount>(tenant));
    return found->second;
}

void TenantLedger::sessions_changed(std::string_view tenant, int difference) {
    account(tenant)->sessions_changed(difference);
}

bool TenantLedger::may_retain(std::string_view topic, uint64_t bytes,
                              std::optional<uint64_t> replaced) {
    const std::shared_ptr<const TenantTable> table = tenants();
    const Tenant* const owner = table != nullptr ? table->owner_of(topic) : nullptr;
    return owner == nullptr || owner->record.removed ||
           account(owner->record.name)->may_retain(bytes, replaced);
}

}  // namespace quorate::broker
