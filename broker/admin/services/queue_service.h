// The service `Queues` of the admin API: declared queues, delayed messages and commands.
//
// Thread: gRPC's. Owner: the AdminServer; `target` outlives it.
#pragma once

#include "broker/admin/admin_call.h"

namespace quorate::broker {

[[nodiscard]] AdminService make_queue_service(const AdminTarget& target);

}  // namespace quorate::broker
