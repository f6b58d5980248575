#include "broker/tenants/tenant_table.h"

#include <algorithm>
#include <utility>

#include "cluster/meta/user_table.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

bool is_no_tombstone(const mqtt::TenantRecord& record) {
    return !record.removed;
}

const Tenant* tenant_among(std::span<const Tenant> sorted, std::string_view name) {
    const auto name_of = [](const Tenant& tenant) { return std::string_view(tenant.record.name); };
    const auto found = std::ranges::lower_bound(sorted, name, {}, name_of);
    return found != sorted.end() && found->record.name == name ? &*found : nullptr;
}

}  // namespace

TenantTable::TenantTable(std::vector<mqtt::TenantRecord> records, const TenantTable* earlier) {
    live_ = records.size() - std::ranges::stable_partition(records, is_no_tombstone).size();
    tenants_.reserve(records.size());
    for (mqtt::TenantRecord& record : records) {
        const Tenant* const known = earlier != nullptr ? earlier->named(record.name) : nullptr;
        auto mount = known != nullptr && known->record.prefix == record.prefix
                         ? known->mount
                         : std::make_shared<const mqtt::Mount>(
                               mqtt::Mount::of_tenant(record.name, record.prefix));
        const Tenant& added = tenants_.emplace_back(Tenant{std::move(record), std::move(mount)});
        std::string_view key = added.record.prefix;
        key.remove_suffix(1);
        by_prefix_.emplace(key, &added);
        levels_min_ = std::min(levels_min_, mqtt::level_count(key));
        levels_max_ = std::max(levels_max_, mqtt::level_count(key));
    }
}

std::shared_ptr<const TenantTable> TenantTable::read(const cluster::UserTable& records,
                                                     std::shared_ptr<const TenantTable> earlier) {
    std::vector<mqtt::TenantRecord> found;
    records.scan(mqtt::kTenantKeyPrefix, [&found](const cluster::UserTable::Entry& entry) {
        auto record = mqtt::parse_tenant(entry.first, entry.second);
        if (record) found.push_back(std::move(*record));
        return entry.first.starts_with(mqtt::kTenantKeyPrefix);
    });
    if (found.empty()) return nullptr;
    std::ranges::stable_partition(found, is_no_tombstone);
    if (earlier != nullptr && std::ranges::equal(found, earlier->tenants_, {}, {}, &Tenant::record))
        return earlier;
    return std::make_shared<const TenantTable>(std::move(found), earlier.get());
}

const Tenant* TenantTable::find(std::string_view name) const {
    return tenant_among(all(), name);
}

const Tenant* TenantTable::named(std::string_view name) const {
    const Tenant* const found = find(name);
    return found != nullptr ? found : tenant_among(tombstones(), name);
}

const Tenant* TenantTable::owner_of(std::string_view topic) const {
    if (topic.starts_with('$')) return of_client(topic);
    std::size_t end = 0;
    for (uint32_t levels = 1; levels <= levels_max_ && end <= topic.size(); ++levels, ++end) {
        end = std::min(topic.find('/', end), topic.size());
        if (levels < levels_min_) continue;
        const auto found = by_prefix_.find(topic.substr(0, end));
        if (found != by_prefix_.end()) return found->second;
    }
    return nullptr;
}

const Tenant* TenantTable::of_client(std::string_view stored_id) const {
    const auto name = mqtt::split_tenant_name(stored_id);
    return name ? named(name->tenant) : nullptr;
}

}  // namespace quorate::broker
