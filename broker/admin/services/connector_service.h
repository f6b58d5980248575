// The service quorate.v1.Connectors.
//
// Thread: gRPC's, which wait for the nodes. Owner: the AdminServer. Errors: gRPC's; an answer names
// the nodes that it lacks. Bounded: a change waits for a minute at most.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_connector_service(const AdminTarget& target);

}  // namespace quorate::broker
