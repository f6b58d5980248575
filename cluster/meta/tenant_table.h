// `TenantTable`: the tenants as of one state of `meta`, by name and by the topics that they own.
//
// The tombstone of a removed tenant still owns its topics, client IDs and groups, so that they stay
// guarded. It is no tenant otherwise: all() and find() leave it out.
//
// Pure. Thread: any; immutable once shared. Owner: the UserTable; a change makes another one, which
// shares the rest. A broker without tenants has no table, so that its messages pay for one test of
// a pointer.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "cluster/meta/shared_set.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::cluster {

struct Tenant {
    mqtt::TenantRecord record;
    // style-exempt(shared_ptr): its clients keep it, and it stays the same while the tenant exists.
    std::shared_ptr<const mqtt::Mount> mount;

    [[nodiscard]] std::string_view name() const { return record.name; }
    // The prefix without its last slash.
    [[nodiscard]] std::string_view root() const {
        return std::string_view(record.prefix).substr(0, record.prefix.size() - 1);
    }
    bool operator==(const Tenant& other) const { return record == other.record; }
};

class TenantTable {
    // style-exempt(shared_ptr): a tenant is in several indexes and in many versions of the table.
    using Held = std::shared_ptr<const Tenant>;

  public:
    using Tenants = SharedSet<Tenant, &Tenant::name, Held>;

    // Requires: no prefix begins another.
    explicit TenantTable(std::vector<mqtt::TenantRecord> records = {});

    // These two require that the table is not shared yet. `name` must not lie in the table.
    void put(mqtt::TenantRecord record);
    void erase(std::string_view name);

    // All are sorted by name. Their changes_since() tells what differs from another table.
    [[nodiscard]] const Tenants& all() const { return live_; }
    [[nodiscard]] const Tenants& tombstones() const { return tombstones_; }
    // Those of all() that are not active, that are marked open, and that await a mark. Nobody logs
    // in to a tenant whose data is being deleted, so it needs none.
    [[nodiscard]] const Tenants& leaving() const { return leaving_; }
    [[nodiscard]] const Tenants& open() const { return open_; }
    [[nodiscard]] const Tenants& unmarked() const { return unmarked_; }
    // With the tombstones.
    [[nodiscard]] std::size_t size() const { return live_.size() + tombstones_.size(); }
    // False: two of them have the same prefix, which only a change that `meta` refuses can cause.
    [[nodiscard]] bool has_distinct_prefixes() const { return by_prefix_.size() == size(); }
    // The tenants and tombstones whose prefix begins `prefix` or begins with it. It stops at
    // `most`.
    [[nodiscard]] std::vector<const Tenant*> overlapping(std::string_view prefix,
                                                         std::size_t most = SIZE_MAX) const;

    // This and the next four return null if there is no such tenant.
    [[nodiscard]] const Tenant* find(std::string_view name) const { return live_.find(name); }
    // These four also return a tombstone.
    [[nodiscard]] const Tenant* named(std::string_view name) const;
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
    Tenants live_;
    Tenants tombstones_;
    Tenants leaving_;
    Tenants open_;
    Tenants unmarked_;
    SharedSet<Tenant, &Tenant::root, Held> by_prefix_;
    uint32_t levels_min_ = UINT32_MAX;  // of all roots that it has had
    uint32_t levels_max_ = 0;
};

}  // namespace quorate::cluster
