// The service quorate.v1.Tenants.
//
// Thread: gRPC's, which wait for `meta` and the shards. Owner: the AdminServer. Errors: gRPC's.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_tenant_service(const AdminTarget& target);

}  // namespace quorate::broker
