// Finds what is left of tenants anywhere in the cluster: in the queues, wills and receipts of
// others, in histories, and in the nodes' listeners and password files. A tombstone may go only
// when that is nothing.
//
// Thread: one that may wait. Errors: as sweep_tenants(). A search reads every queued message, so it
// takes as long as the backlog is large; the caller's `go_on` ends it.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "broker/admin/tenants/tenant_sweep.h"

namespace quorate::broker {

// In all of these, `tenants` are sorted by name.

// What they hold, and the leftovers with their remedies.
[[nodiscard]] Result<TenantFindings> find_leftovers(const AdminTarget& target,
                                                    std::span<const mqtt::TenantRecord> tenants,
                                                    const std::function<bool()>& go_on);
// The same for a report, which must not wait for a large backlog. After some seconds it adds a
// warning, and returns only what they hold. Listeners and password files are named in a warning.
[[nodiscard]] Result<TenantFindings> survey_tenants(const AdminTarget& target,
                                                    std::span<const mqtt::TenantRecord> tenants,
                                                    std::vector<std::string>& warnings);
// Returns a refusal that names what is left and how to remove it, or OK.
[[nodiscard]] grpc::Status check_nothing_left(const AdminTarget& target,
                                              std::span<const mqtt::TenantRecord> tombstones,
                                              const TenantCaller& caller);

// Makes the findings of a survey say what a removal does: `group_messages` are those that it
// deletes, and the leftovers are those that stay.
void foresee_removal(const AdminTarget& target, bool delete_data, v1::TenantHoldings& holdings);

// "group $share/a/#, 5 messages (REMEDY); history plant (REMEDY)". Empty: there are none.
[[nodiscard]] std::string leftovers_text(const v1::TenantHoldings& holdings);

}  // namespace quorate::broker
