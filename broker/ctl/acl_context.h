// Tells the dry run of an apply's ACL lists what else the same step changes.
//
// Pure. Thread: any. Errors: none. Bounded: 256 KiB, beside the new tenants that the lists name.
#pragma once

#include <span>

#include <quorate/v1/admin.pb.h>

#include "broker/ctl/tenant_plan.h"
#include "broker/ctl/user_import.h"

namespace quorate::ctl {

// Adds the new tenants that the lists of `trial` may name. With `for_rights`, it also adds what
// changes the rights of connected clients, and returns false if some of that is left out.
[[nodiscard]] bool add_acl_context(std::span<const TenantChange> tenants,
                                   std::span<const ImportedUser> users, bool for_rights,
                                   v1::AclApplyRequest& trial);

}  // namespace quorate::ctl
