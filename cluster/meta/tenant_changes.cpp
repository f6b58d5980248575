#include "cluster/meta/tenant_changes.h"

#include <algorithm>
#include <optional>

#include "cluster/meta/queue_table.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::cluster {
namespace {

std::optional<mqtt::TenantRecord> tenant_under(const UserTable& records, std::string_view key) {
    const std::string* const stored = records.find(key);
    return stored != nullptr ? mqtt::parse_tenant(key, *stored) : std::nullopt;
}

// Empty unless the record is a tenant's user or queue.
std::string_view tenant_of_record(std::string_view name, std::string_view text) {
    if (is_user(name)) return tenant_of_groups(groups_of_entry(text));
    if (!name.starts_with(kQueueKeyPrefix)) return {};
    return mqtt::tenant_of_share_name(name.substr(kQueueKeyPrefix.size()));
}

// Only `meta` sees all tenants at one moment, so it decides between two that are created at once.
bool prefixes_overlap(const UserTable& records) {
    std::vector<std::string> prefixes;
    records.scan(mqtt::kTenantKeyPrefix, [&prefixes](const UserTable::Entry& entry) {
        auto record = mqtt::parse_tenant(entry.first, entry.second);
        if (record) prefixes.push_back(std::move(record->prefix));
        return entry.first.starts_with(mqtt::kTenantKeyPrefix);
    });
    std::ranges::sort(prefixes);
    return std::ranges::adjacent_find(prefixes, [](const auto& one, const auto& next) {
               return next.starts_with(one);
           }) != prefixes.end();
}

std::string tombstone_of(const mqtt::TenantRecord& record) {
    mqtt::TenantRecord tombstone{record.name, record.prefix};
    tombstone.removed = true;
    tombstone.access = mqtt::TenantAccess::Closed;
    return mqtt::tenant_text(tombstone);
}

}  // namespace

MetaCode TenantChanges::add(const TextChange& change) {
    if (allows(level_, Feature::Tenants) && change.name.starts_with(mqtt::kTenantKeyPrefix))
        return add_tenant(change);
    if (allows(level_, Feature::ClosedRights)) note_entry(change);
    changes_.push_back(change);
    return MetaCode::Applied;
}

// A tenant keeps its prefix, and nothing brings one back whose data is being deleted. An active one
// does not go and a tombstone stays, so a node that finishes a removal late does no harm.
MetaCode TenantChanges::add_tenant(const TextChange& change) {
    const bool buries = allows(level_, Feature::ClosedRights);
    const std::optional<mqtt::TenantRecord> was = tenant_under(before_, change.name);
    if (!change.text) {
        if (was && was->active()) return MetaCode::Stale;
        changes_.push_back(change);
        if (was && buries) changes_.back().text = tombstones_.emplace_back(tombstone_of(*was));
        return MetaCode::Applied;
    }
    if (buries && change.text == mqtt::kForgetTenant) {
        forgotten_.insert(change.name);
        return was && !was->removed ? MetaCode::Stale : MetaCode::Applied;
    }
    const auto wanted = mqtt::parse_tenant(change.name, *change.text);
    if (!wanted || wanted->removed ||
        (!buries && (wanted->closing || wanted->access != mqtt::TenantAccess::Unmarked)))
        return MetaCode::Invalid;
    if (was && was->removed) {
        reused_.insert(change.name);
    } else if (was && (was->prefix != wanted->prefix || (was->removing && !wanted->removing))) {
        return MetaCode::Exists;
    }
    adds_tenant_ = adds_tenant_ || !was || was->removed;
    changes_.push_back(change);
    return MetaCode::Applied;
}

void TenantChanges::note_entry(const TextChange& change) {
    const std::string_view name = change.text ? tenant_of_record(change.name, *change.text) : "";
    if (name.empty()) return;
    const std::string* const was = before_.find(change.name);
    if (was == nullptr || tenant_of_record(change.name, *was) != name) entered_.insert(name);
}

// The tombstones go first, so that a tenant which replaces one stays whatever the order.
std::span<const TextChange> TenantChanges::finish() {
    std::vector<TextChange> first;
    first.reserve(forgotten_.size());
    for (const std::string_view key : forgotten_)
        first.push_back({key, std::nullopt});
    changes_.insert(changes_.begin(), first.begin(), first.end());
    return changes_;
}

MetaCode TenantChanges::check(const UserTable& after) const {
    if (!std::ranges::includes(forgotten_, reused_) || (adds_tenant_ && prefixes_overlap(after)))
        return MetaCode::Exists;
    // A removal looks for users and queues once the tenant is not active, so none may come later.
    const bool all_active = std::ranges::all_of(entered_, [&after](std::string_view name) {
        const auto tenant = tenant_under(after, mqtt::tenant_key(name));
        return tenant && tenant->active();
    });
    return all_active ? MetaCode::Applied : MetaCode::Stale;
}

}  // namespace quorate::cluster
