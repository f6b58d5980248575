// Decides whether tenants may be created or marked, for `tenant create` and for `apply` alike.
//
// Thread: one that may wait. Errors: refusals for the caller.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "broker/admin/tenants/tenant_sweep.h"

namespace quorate::broker {

// The record that the request makes of `stored`, or of a new tenant, which is closed unless the
// request opens it. It does not judge a change of the prefix.
[[nodiscard]] grpc::Status requested_tenant(const AdminTarget& target,
                                            const v1::TenantPutRequest& request,
                                            const std::optional<mqtt::TenantRecord>& stored,
                                            mqtt::TenantRecord& out);

struct TenantAdmission {
    std::vector<mqtt::TenantRecord> tombstones;  // to be forgotten in the same change, by name
    std::vector<std::string> warnings;
};

// `tenants` are sorted by name. Without `reuse`, a tombstone in their way refuses them.
// `later_queues` are those that the same change defines or removes, and so judges by itself.
[[nodiscard]] grpc::Status admit_tenants(const AdminTarget& target,
                                         std::span<const mqtt::TenantRecord> tenants, bool reuse,
                                         const TenantCaller& caller, TenantAdmission& out,
                                         const std::set<std::string>& later_queues = {});

// Says that the tenant's clients can do nothing yet. Empty: they can, or no ACL applies.
[[nodiscard]] std::string missing_rule_hint(const AdminTarget& target,
                                            const mqtt::TenantRecord& tenant);

}  // namespace quorate::broker
