#include "broker/tenants/usage_table.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {
namespace {

// A shard that has missed more counts all its retained messages anew, which then costs less.
constexpr std::size_t kPrefixChangesMax = 4096;

}  // namespace

// Loops and workers wait for the lock, so it is never held for all tenants at once.
void UsageTable::follow(std::shared_ptr<const TenantTable> tenants) {
    const std::shared_ptr<const TenantTable> earlier = this->tenants();
    if (tenants == earlier) return;
    const uint64_t next = version() + 1;
    std::vector<std::shared_ptr<TenantUsage>> changed;
    const auto note = [&](const Tenant* was, const Tenant* is) {
        const mqtt::TenantRecord& record = (is != nullptr ? is : was)->record;
        changed.push_back(of(record.name));
        if (is != nullptr) changed.back()->set_quotas(record.quotas);
        if (was != nullptr && is != nullptr && was->record.prefix == record.prefix) return;
        const std::lock_guard lock(mutex_);
        prefix_changes_.push_back({next, record.name, record.prefix});
        if (prefix_changes_.size() <= kPrefixChangesMax) return;
        oldest_version_ = prefix_changes_.front().version;
        prefix_changes_.pop_front();
    };
    const TenantTable none;
    (tenants != nullptr ? *tenants : none)
        .all()
        .changes_since((earlier != nullptr ? *earlier : none).all(), note);
    {
        const std::lock_guard lock(mutex_);
        has_tenants_.store(tenants != nullptr, std::memory_order_relaxed);
        tenants_ = std::move(tenants);
        version_.store(next, std::memory_order_release);
    }
    for (const std::shared_ptr<TenantUsage>& each : changed)
        each->note_change();
}

cluster::TenantPrefixes UsageTable::prefixes(uint64_t since_version) const {
    const std::lock_guard lock(mutex_);
    cluster::TenantPrefixes out{version()};
    if (tenants_ != nullptr) {
        out.owner_of = [table = tenants_](std::string_view topic) {
            const Tenant* const owner = table->owner_of(topic);
            return owner != nullptr && !owner->record.removed ? owner->name() : std::string_view();
        };
    }
    if (since_version < oldest_version_) return out;
    out.changed.emplace();
    for (auto at =
             std::ranges::upper_bound(prefix_changes_, since_version, {}, &PrefixChange::version);
         at != prefix_changes_.end() && at->version <= out.version; ++at)
        out.changed->emplace_back(at->name, at->prefix);
    return out;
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
        found =
            usages_.emplace_hint(found, tenant, std::make_shared<TenantUsage>(tenant, changed_));
    return found->second;
}

UsageTotals UsageTable::totals_of(std::string_view tenant) const {
    const std::lock_guard lock(mutex_);
    const auto found = usages_.find(tenant);
    return found != usages_.end() ? found->second->totals() : UsageTotals();
}

std::vector<std::string> UsageTable::take_changed() {
    const std::lock_guard lock(changed_.mutex);
    return std::exchange(changed_.names, {});
}

bool UsageTable::forget(std::string_view tenant) {
    const std::lock_guard lock(mutex_);
    const auto found = usages_.find(tenant);
    if (found == usages_.end()) return true;
    // It may have been created again since the caller looked.
    if (found->second.use_count() > 1 || (tenants_ != nullptr && tenants_->find(tenant) != nullptr))
        return false;
    usages_.erase(found);
    return true;
}

bool UsageTable::may_retain(std::string_view topic, uint64_t bytes,
                            std::optional<uint64_t> replaced) {
    const std::shared_ptr<const TenantTable> table = tenants();
    const Tenant* const owner = table != nullptr ? table->owner_of(topic) : nullptr;
    return owner == nullptr || owner->record.removed ||
           of(owner->record.name)->may_retain(bytes, replaced);
}

}  // namespace quorate::broker
