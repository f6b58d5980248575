// The service quorate.v1.Messages: test messages, and the search for retained topics.
//
// Thread: gRPC's, which wait for the broker and the leaders of shards. Owner: the AdminServer.
// Errors: gRPC's; a search names the shards that it lacks. Bounded: three test messages at a time.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_message_service(const AdminTarget& target);

}  // namespace quorate::broker
