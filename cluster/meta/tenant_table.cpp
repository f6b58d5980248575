#include "cluster/meta/tenant_table.h"

#include <algorithm>
#include <utility>

#include "proto/mqtt/topic.h"

namespace quorate::cluster {

TenantTable::TenantTable(std::vector<mqtt::TenantRecord> records) {
    for (mqtt::TenantRecord& record : records)
        put(std::move(record));
}

void TenantTable::put(mqtt::TenantRecord record) {
    const Tenant* const known = named(record.name);
    auto mount = known != nullptr && known->record.prefix == record.prefix
                     ? known->mount
                     // style-exempt(shared_ptr): see Tenant.
                     : std::make_shared<const mqtt::Mount>(
                           mqtt::Mount::of_tenant(record.name, record.prefix));
    erase(record.name);
    // style-exempt(shared_ptr): see Held.
    const auto tenant = std::make_shared<const Tenant>(std::move(record), std::move(mount));
    const mqtt::TenantRecord& now = tenant->record;
    (now.removed ? tombstones_ : live_).put(tenant);
    if (!now.active() && !now.removed) leaving_.put(tenant);
    if (now.access == mqtt::TenantAccess::Open && !now.removed) open_.put(tenant);
    if (now.access == mqtt::TenantAccess::Unmarked && !now.gone()) unmarked_.put(tenant);
    by_prefix_.put(tenant);
    const uint32_t levels = mqtt::level_count(tenant->root());
    levels_min_ = std::min(levels_min_, levels);
    levels_max_ = std::max(levels_max_, levels);
}

void TenantTable::erase(std::string_view name) {
    const Tenant* const known = named(name);
    if (known == nullptr) return;
    // A change that `meta` is going to refuse may have given the prefix to another tenant.
    if (by_prefix_.find(known->root()) == known) by_prefix_.erase(known->root());
    for (Tenants* const each : {&leaving_, &open_, &unmarked_, &live_, &tombstones_})
        each->erase(name);
}

const Tenant* TenantTable::named(std::string_view name) const {
    const Tenant* const found = find(name);
    return found != nullptr ? found : tombstones_.find(name);
}

const Tenant* TenantTable::owner_of(std::string_view topic) const {
    if (topic.starts_with('$')) return of_client(topic);
    std::size_t end = 0;
    for (uint32_t levels = 1; levels <= levels_max_ && end <= topic.size(); ++levels, ++end) {
        end = std::min(topic.find('/', end), topic.size());
        if (levels < levels_min_) continue;
        if (const Tenant* const found = by_prefix_.find(topic.substr(0, end))) return found;
    }
    return nullptr;
}

const Tenant* TenantTable::of_client(std::string_view stored_id) const {
    const auto name = mqtt::split_tenant_name(stored_id);
    return name ? named(name->tenant) : nullptr;
}

std::vector<const Tenant*> TenantTable::overlapping(std::string_view prefix,
                                                    std::size_t most) const {
    std::vector<const Tenant*> found;
    for (std::size_t end = prefix.find('/'); end != prefix.npos; end = prefix.find('/', end + 1)) {
        if (const Tenant* const above = by_prefix_.find(prefix.substr(0, end)))
            found.push_back(above);
    }
    for (const Tenant& each : by_prefix_.below(prefix)) {
        if (found.size() >= most) break;
        found.push_back(&each);
    }
    return found;
}

}  // namespace quorate::cluster
