// The service quorate.v1.Overview: the health and the recent traffic of the whole cluster.
//
// Thread: gRPC's, which wait for the nodes for about a second at most. Owner: the AdminServer.
// Errors: gRPC's; an answer names the nodes that it lacks.
// Bounded: all callers together ask the nodes at most once a second per method.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_overview_service(const AdminTarget& target);

}  // namespace quorate::broker
