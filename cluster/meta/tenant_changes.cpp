#include "cluster/meta/tenant_changes.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/meta/definition_kinds.h"
#include "cluster/meta/tenant_table.h"
#include "proto/mqtt/mount.h"

namespace quorate::cluster {
namespace {

std::string tombstone_of(const mqtt::TenantRecord& record) {
    mqtt::TenantRecord tombstone{record.name, record.prefix};
    tombstone.removed = true;
    tombstone.access = mqtt::TenantAccess::Closed;
    return mqtt::tenant_text(tombstone);
}

MetaRefusal check_prefix(const mqtt::TenantRecord& tenant, const UserTable& after) {
    for (const auto* const other : after.tenants()->overlapping(tenant.prefix, 2)) {
        if (other->name() == tenant.name) continue;
        return {MetaCode::Exists,
                fmt::format("the prefix {} of tenant {} overlaps {} of tenant {}", tenant.prefix,
                            tenant.name, other->record.prefix, other->name())};
    }
    return {};
}

// The table finds only one of two tenants with the same prefix, so the other has to be searched.
MetaRefusal check_distinct_prefixes(const UserTable& after) {
    const auto tenants = after.tenants();
    if (tenants == nullptr || tenants->has_distinct_prefixes()) return {};
    for (const auto* const set : {&tenants->all(), &tenants->tombstones()}) {
        for (const auto& each : *set) {
            if (MetaRefusal taken = check_prefix(each.record, after)) return taken;
        }
    }
    return {MetaCode::Exists};
}

// Empty: its filter lies under the prefix of no tenant or tombstone.
std::string_view tenant_above(const QueueRecord& queue, const UserTable& records) {
    const auto tenants = records.tenants();
    const auto* const owner = tenants != nullptr ? tenants->owner_of(queue.filter) : nullptr;
    return owner != nullptr ? owner->name() : std::string_view();
}

MetaRefusal check_place(const QueueRecord& queue, const UserTable& after) {
    const std::string_view owner = tenant_above(queue, after);
    // The tenant that the filter was made for may have given way to another of the same name.
    const std::string_view tenant = mqtt::tenant_of_share_name(queue.name);
    if (!tenant.empty() && !queue.filter.starts_with('$') && owner != tenant)
        return {MetaCode::Invalid, fmt::format("the filter {} is not under the prefix of tenant {}",
                                               queue.filter, tenant)};
    if (owner.empty() || !queue.settings.skips_tenants()) return {};
    return {MetaCode::Invalid,
            fmt::format("queue {} would store nothing, because all its topics belong to tenant "
                        "{}; give it --cross-tenant (cross_tenant: true), or declare it with "
                        "--tenant and that tenant's own filter",
                        queue.name, owner)};
}

bool has_members(const UserTable& records, std::string_view tenant) {
    bool found = false;
    records.scan_users(tenant, "", [&found](const UserTable::Entry&) {
        found = true;
        return false;
    });
    const std::string share = mqtt::Mount::of_tenant(tenant, "unused/").share_name("q");
    const std::string keys = std::string(kQueueKeyPrefix) + share.substr(0, share.size() - 1);
    records.scan(keys, [&](const UserTable::Entry& entry) {
        found = found || entry.first.starts_with(keys);
        return false;
    });
    return found;
}

}  // namespace

std::optional<mqtt::TenantRecord> tenant_under(const UserTable& records, std::string_view key) {
    const std::string* const stored = records.find(key);
    return stored != nullptr ? mqtt::parse_tenant(key, *stored) : std::nullopt;
}

MetaRefusal TenantChanges::add(const TextChange& change) {
    const DefinitionKind* const kind = kind_of(RecordKind::User, change.name);
    const bool known = kind != nullptr && allows(level_, kind->needs);
    if (known && kind->id == DefinitionId::Tenant) return add_tenant(change);
    if (counted_ || allows(level_, Feature::ClosedRights)) note_entry(change);
    changes_.push_back(change);
    return known && kind->id == DefinitionId::Queue ? add_queue(change) : MetaRefusal();
}

// A tenant keeps its prefix, and nothing brings one back whose data is being deleted. An active one
// does not go and a tombstone stays, so a node that finishes a removal late does no harm.
MetaRefusal TenantChanges::add_tenant(const TextChange& change) {
    const bool buries = allows(level_, Feature::ClosedRights);
    const std::optional<mqtt::TenantRecord> was = tenant_under(before_, change.name);
    if (!change.text) {
        if (was && was->active()) return {MetaCode::Stale};
        changes_.push_back(change);
        if (was && !was->removed) deleted_.insert(change.name);
        if (was && buries) changes_.back().text = tombstones_.emplace_back(tombstone_of(*was));
        return {};
    }
    if (buries && change.text == mqtt::kForgetTenant) {
        forgotten_.insert(change.name);
        return {was && !was->removed ? MetaCode::Stale : MetaCode::Applied};
    }
    const auto wanted = mqtt::parse_tenant(change.name, *change.text);
    if (!wanted || wanted->removed ||
        (!buries && (wanted->closing || wanted->access != mqtt::TenantAccess::Unmarked)))
        return {MetaCode::Invalid};
    if (was && was->removed) {
        reused_.insert(change.name);
    } else if (was && was->prefix != wanted->prefix) {
        return {MetaCode::Exists, fmt::format("the prefix of tenant {} cannot change; it is {}",
                                              was->name, was->prefix)};
    } else if (was && was->removing && !wanted->removing) {
        return {MetaCode::Exists, fmt::format("tenant {} is being removed", was->name)};
    }
    if (!was || was->removed) added_.insert(change.name);
    changes_.push_back(change);
    return {};
}

// Another filter would be another group, and the first would be deleted with its messages.
MetaRefusal TenantChanges::add_queue(const TextChange& change) {
    if (!change.text) return {};
    auto wanted = QueueRecord::parse(change.name, *change.text);
    if (!wanted) return {MetaCode::Invalid};
    const std::string* const stored = before_.find(change.name);
    const auto was = stored != nullptr ? QueueRecord::parse(change.name, *stored) : std::nullopt;
    if (was && was->filter != wanted->filter)
        return {
            MetaCode::Exists,
            fmt::format("the filter of queue {} cannot change; create another queue", was->name)};
    if (!was || was->settings.cross_tenant != wanted->settings.cross_tenant)
        placed_.push_back(std::move(*wanted));
    return {};
}

void TenantChanges::note_entry(const TextChange& change) {
    const DefinitionKind* const kind = kind_of(RecordKind::User, change.name);
    if (kind == nullptr || !change.text) return;
    const std::string_view name = kind->tenant_of(change.name, *change.text);
    const std::string* const was = name.empty() ? nullptr : before_.find(change.name);
    if (name != (was != nullptr ? kind->tenant_of(change.name, *was) : "")) entered_.insert(name);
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

MetaRefusal TenantChanges::check(const UserTable& after) const {
    if (!std::ranges::includes(forgotten_, reused_)) return {MetaCode::Exists};
    // Only `meta` sees all tenants at one moment, so it decides between two that come at once.
    if (MetaRefusal same = added_.empty() ? MetaRefusal() : check_distinct_prefixes(after))
        return same;
    for (const std::string_view key : added_) {
        const auto tenant = tenant_under(after, key);
        if (MetaRefusal taken = tenant ? check_prefix(*tenant, after) : MetaRefusal()) return taken;
    }
    // A removal looks for users and queues once the tenant is not active, so none may come later.
    for (const std::string_view name : entered_) {
        if (std::string why = why_tenant_takes_nothing(after, name); !why.empty())
            return {MetaCode::Stale, std::move(why)};
    }
    return counted_ ? check_references(after) : MetaRefusal();
}

MetaRefusal TenantChanges::check_references(const UserTable& after) const {
    for (const std::string_view key : deleted_) {
        const std::string_view name = key.substr(mqtt::kTenantKeyPrefix.size());
        if (has_members(after, name))
            return {MetaCode::Holds, fmt::format("tenant {} still has users or queues", name)};
    }
    for (const QueueRecord& queue : placed_) {
        if (MetaRefusal misplaced = check_place(queue, after)) return misplaced;
    }
    if (added_.empty()) return {};
    const auto queues = after.queues();
    for (const QueueRecord& queue : queues->all()) {
        const std::string_view owner =
            queue.settings.skips_tenants() ? tenant_above(queue, after) : "";
        if (owner.empty() || !added_.contains(mqtt::tenant_key(owner))) continue;
        return {MetaCode::Exists,
                fmt::format("queue {0} would store nothing, because all its topics would belong to "
                            "tenant {1}; run `quoratectl queue set {0} --cross-tenant`, delete the "
                            "queue, or choose another prefix",
                            queue.name, owner)};
    }
    return {};
}

}  // namespace quorate::cluster
