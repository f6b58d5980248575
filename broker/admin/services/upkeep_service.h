// The service quorate.v1.Upkeep: logs, options, metrics and threads of nodes, recorded traces,
// tokens.
//
// Thread: gRPC's, which wait for the nodes. Owner: the AdminServer. Errors: gRPC's; an answer names
// the nodes that it lacks. Bounded: 256 tokens.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_upkeep_service(const AdminTarget& target);

}  // namespace quorate::broker
