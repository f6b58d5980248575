// What every change of the stored ACL lists or of a user's groups goes through, whichever command
// makes it.
//
// Thread: one of gRPC's, which waits. Errors: for the caller, with cause and remedy.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/admin_target.h"

namespace quorate::v1 {
class AclContext;
}

namespace quorate::broker {

// Refuses a list that would load, but cannot be meant. `context` has the tenants that the same step
// creates or removes.
[[nodiscard]] Status check_meaning(const AdminTarget& target, const std::string& name,
                                   const CheckedRules& rules, const v1::AclContext& context);

// For RecordChange::tenants. It leaves out those that `context` creates.
[[nodiscard]] std::string named_tenants(const CheckedRules& rules, const v1::AclContext& context);

[[nodiscard]] bool leaves_no_list(const cluster::MetaRules& stored, const RulesChanges& changes);

// Stores what must hold before the lists change: the mark of each tenant, and that the cluster
// stays closed without them. Neither changes a right while a list exists, so the change itself may
// still fail. `open`: the removal of the last list is meant to open the topics. That note is
// stored only while the `conditions` on the lists hold.
[[nodiscard]] Status prepare_rules_change(const AdminTarget& target, const RulesChanges& changes,
                                          bool open, const Log& log,
                                          const IfRevisions& conditions = {});

// The groups of a user, or of its tombstone, which a new user of that name escapes likewise.
[[nodiscard]] std::string_view groups_before(const cluster::MetaUsers& records,
                                             const std::string& user);
// What these orders open by taking users out of groups.
[[nodiscard]] std::vector<std::string> opened_by_users(const AdminTarget& target,
                                                       const cluster::MetaUsers& before,
                                                       const std::vector<UserOrder>& orders);

}  // namespace quorate::broker
