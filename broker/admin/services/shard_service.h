// The service quorate.v1.Shards: sessions, queues, subscriptions and retained messages.
//
// Thread: gRPC's, which wait for the leaders of shards. Owner: the AdminServer. Errors: gRPC's; a
// list names the shards and nodes that it lacks. Bounded: one page at a time, and of each node
// about a page's worth of first pages; a request waits for leaders once, some seconds, however many
// are missing.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"
#include "broker/admin/services/tail_limit.h"

namespace quorate::broker {

// Both outlive it.
[[nodiscard]] AdminService make_shard_service(const AdminTarget& target, TailLimit& tails);

}  // namespace quorate::broker
