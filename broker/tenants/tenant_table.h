// `TenantTable`: the tenants as of one state of `meta`, by name and by the topics that they own.
//
// The tombstone of a removed tenant still owns its topics, client IDs and groups, so that they stay
// guarded. It is no tenant otherwise: all() and find() leave it out.
//
// Thread: any; immutable. Owner: shared by the loops; a change makes another one. A broker without
// tenants has no table, so that its messages pay for one test of a pointer.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::cluster {
class UserTable;
}

namespace quorate::broker {

struct Tenant {
    mqtt::TenantRecord record;
    // Its clients keep it, since it stays the same for as long as the tenant exists.
    std::shared_ptr<const mqtt::Mount> mount;
};

class TenantTable {
  public:
    // Requires: the names are sorted and unique, and no prefix begins another.
    explicit TenantTable(std::vector<mqtt::TenantRecord> records,
                         const TenantTable* earlier = nullptr);
    TenantTable(const TenantTable&) = delete;  // the index points into it
    TenantTable& operator=(const TenantTable&) = delete;

    // Returns null if there is no tenant and no tombstone, and `earlier` if nothing has changed.
    [[nodiscard]] static std::shared_ptr<const TenantTable> read(
        const cluster::UserTable& records, std::shared_ptr<const TenantTable> earlier = nullptr);

    // Both are sorted by name.
    [[nodiscard]] std::span<const Tenant> all() const { return std::span(tenants_).first(live_); }
    [[nodiscard]] std::span<const Tenant> tombstones() const {
        return std::span(tenants_).subspan(live_);
    }
    // Requires: it is one of all().
    [[nodiscard]] std::size_t index_of(const Tenant& tenant) const {
        return static_cast<std::size_t>(&tenant - tenants_.data());
    }
    // This and the next three return null if there is no such tenant.
    [[nodiscard]] const Tenant* find(std::string_view name) const;
    // These three also return a tombstone.
    // The tenant under whose prefix or root a stored topic lies, or a whole filter. That includes
    // the level of the prefix itself, because `PREFIX#` matches it.
    [[nodiscard]] const Tenant* owner_of(std::string_view topic) const;
    [[nodiscard]] const Tenant* of_client(std::string_view stored_id) const;
    [[nodiscard]] const Tenant* of_share_name(std::string_view stored) const {
        const std::string_view name = mqtt::tenant_of_share_name(stored);
        return name.empty() ? nullptr : named(name);
    }
    // The topic as its tenant knows it, or as it is if it has none. Empty: it lies under a prefix,
    // and the tenant has no name for it.
    [[nodiscard]] std::string_view own_topic(std::string_view topic) const {
        const Tenant* const owner = owner_of(topic);
        return owner != nullptr ? owner->mount->own_topic(topic) : topic;
    }

  private:
    [[nodiscard]] const Tenant* named(std::string_view name) const;

    std::vector<Tenant> tenants_;  // The tombstones come last.
    std::size_t live_ = 0;
    std::unordered_map<std::string_view, const Tenant*> by_prefix_;  // without its last slash
    uint32_t levels_min_ = UINT32_MAX;                               // of those keys
    uint32_t levels_max_ = 0;
};

}  // namespace quorate::broker
