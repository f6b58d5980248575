#include "broker/tenants/usage_table.h"

#include <utility>

namespace quorate::broker {

// Loops and workers wait for the lock, so it is never held for all tenants at once.
void UsageTable::follow(std::shared_ptr<const TenantTable> tenants) {
    const std::shared_ptr<const TenantTable> earlier = this->tenants();
    if (tenants == earlier) return;
    for (const Tenant& each : tenants != nullptr ? tenants->all() : std::span<const Tenant>()) {
        const Tenant* const known = earlier != nullptr ? earlier->find(each.record.name) : nullptr;
        if (known == nullptr || known->record.quotas != each.record.quotas)
            of(each.record.name)->set_quotas(each.record.quotas);
    }
    for (const Tenant& each : earlier != nullptr ? earlier->all() : std::span<const Tenant>()) {
        if (tenants != nullptr && tenants->find(each.record.name) != nullptr) continue;
        const std::lock_guard lock(mutex_);
        const auto gone = usages_.find(each.record.name);
        if (gone->second.use_count() == 1 && !gone->second->has_sessions()) usages_.erase(gone);
    }
    const std::lock_guard lock(mutex_);
    has_tenants_.store(tenants != nullptr, std::memory_order_relaxed);
    tenants_ = std::move(tenants);
    version_.fetch_add(1, std::memory_order_release);
}

cluster::TenantLookup UsageTable::lookup() const {
    std::shared_ptr<const TenantTable> now = tenants();
    if (now == nullptr) return {};
    return [table = std::move(now)](std::string_view topic) {
        const Tenant* const owner = table->owner_of(topic);
        return owner != nullptr ? mqtt::key_of_tenant(owner->record.name) : mqtt::TenantKey::None;
    };
}

std::shared_ptr<const TenantTable> UsageTable::tenants() const {
    const std::lock_guard lock(mutex_);
    return tenants_;
}

std::shared_ptr<TenantUsage> UsageTable::of(std::string_view tenant) {
    const std::lock_guard lock(mutex_);
    auto found = usages_.lower_bound(tenant);
    if (found == usages_.end() || found->first != tenant)
        found = usages_.emplace_hint(found, tenant, std::make_shared<TenantUsage>(tenant));
    return found->second;
}

void UsageTable::sessions_changed(std::string_view tenant, int difference) {
    of(tenant)->sessions_changed(difference);
}

bool UsageTable::may_retain(std::string_view topic, uint64_t bytes,
                            std::optional<uint64_t> replaced) {
    const std::shared_ptr<const TenantTable> table = tenants();
    const Tenant* const owner = table != nullptr ? table->owner_of(topic) : nullptr;
    return owner == nullptr || owner->record.removed ||
           of(owner->record.name)->may_retain(bytes, replaced);
}

}  // namespace quorate::broker
