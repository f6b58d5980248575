// Asks every shard's leader what lies under the prefixes and roots of some tenants, and has it
// deleted. The checks before a creation and a removal rest on it.
//
// Thread: one that may wait. Errors: a shard or node that does not answer fails the whole, since
// nobody knows what it holds.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>

#include <quorate/v1/tenants.pb.h>

#include "broker/admin/admin_target.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::broker {

struct TenantCaller {
    bool dry_run = false;
    std::function<bool()> go_on = [] { return true; };  // False: it no longer waits.
};

struct TenantSweep {
    enum class Purpose : uint8_t {
        Creation,  // finds what lies under their names
        Removal,   // finds what they hold
        Deletion,  // deletes that
        Search,    // finds what they hold, and their messages in the queues of others
        Purge,     // deletes what they hold, and their messages in the groups of others
    };

    Purpose purpose = Purpose::Creation;
    std::span<const mqtt::TenantRecord> tenants;  // sorted by name
    std::function<bool()> go_on = [] { return true; };
};

// By name; a tenant that holds nothing is left out. Users count for a removal and a search.
using TenantFindings = std::map<std::string, v1::TenantHoldings>;
[[nodiscard]] Result<TenantFindings> sweep_tenants(const AdminTarget& target,
                                                   const TenantSweep& sweep);

// Names what only --delete-data may take: what the tenant holds, and its messages in the sessions
// and groups of others, which nobody may read once it is removed. Empty: nothing.
[[nodiscard]] std::string in_use_text(const v1::TenantHoldings& holdings);
// Returns a refusal for the caller, or OK.
[[nodiscard]] grpc::Status check_empty_tenants(const TenantFindings& findings);

// Returns the record that begins the removal of `stored`. Only with `delete_data` is anything
// deleted, except below feature level 18, where no tenant can be closing.
[[nodiscard]] Result<mqtt::TenantRecord> leaving_tenant(const AdminTarget& target,
                                                        mqtt::TenantRecord stored,
                                                        bool delete_data);

}  // namespace quorate::broker
