// The service quorate.v1.Nodes: health, listeners, certificates, replicas; reloads, leaders, bans.
//
// Thread: gRPC's, which wait for the nodes. Owner: the AdminServer. Errors: gRPC's; an answer names
// the nodes that it lacks. Bounded: a transfer waits half a minute at most; 2,000 bans.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_node_service(const AdminTarget& target);

}  // namespace quorate::broker
