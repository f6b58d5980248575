// The service quorate.v1.Histories.
//
// Thread: gRPC's, which wait for the shards. Owner: the AdminServer. Errors: gRPC's. Bounded: a
// call reads one page, or for about a second; see WaitSlots for those that wait.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_history_service(const AdminTarget& target);

}  // namespace quorate::broker
