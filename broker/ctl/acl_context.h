// Tells the trial of ACL rules what a command changes in tenants and users.
//
// Thread: main. Errors: none. Bounded: 256 KiB, beside the new tenants that the lists name.
#pragma once

#include <span>

#include <quorate/v1/admin.pb.h>

#include "broker/ctl/definitions/kind.h"

namespace quorate::ctl {

// Adds the tenants that are created or get another mark. With `for_rights`, it also adds all else
// that changes the rights of connected clients, and returns false if some of that is left out.
[[nodiscard]] bool add_acl_context(std::span<const Definition> tenants,
                                   std::span<const Definition> users, bool for_rights,
                                   v1::AclApplyRequest& trial);

// In a dry run, these name the connected clients that would gain or lose rights. If the trial
// fails, they only warn, since the dry run itself has been answered.
void foretell_rights(AdminClient& client, const Request& request, const v1::AclContext& change);
void foretell_rights(AdminClient& client, const Request& request,
                     std::span<const Definition> users);

}  // namespace quorate::ctl
