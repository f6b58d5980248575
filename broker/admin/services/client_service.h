// The service quorate.v1.Clients: the search, a client's history, and why it gets a topic or not.
//
// Thread: gRPC's, which wait for the nodes. Owner: the AdminServer. Errors: gRPC's; a reply names
// the nodes and shards that it lacks.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_client_service(const AdminTarget& target);

}  // namespace quorate::broker
