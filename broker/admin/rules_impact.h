// How many subscriptions of connected clients a change of access rules ends, over all nodes.
//
// A client's node knows who it is; the subscriptions of a durable session are in its shard. So the
// nodes are asked twice, the second time with what the shards have answered.
//
// Thread: one of gRPC's, which waits. Errors: none; the reply says when it is a lower bound.
#pragma once

#include <string>
#include <string_view>

#include "broker/admin/node_asker.h"
#include "broker/admin_types/security.h"

namespace quorate::v1 {
class AclReply;
}

namespace quorate::broker {

// Inserts it into `out.subscriptions`, which stays sorted and keeps only its first 1,000 entries.
// Requires: the texts are valid UTF-8.
void list_ended_subscription(std::string_view client_id, std::string_view user,
                             std::string_view filter, v1::AclReply& out);

// Before the change. Requires: there is one.
void count_ended_subscriptions(const NodeAsker& nodes, const RulesChanges& changes,
                               v1::AclReply& out);

}  // namespace quorate::broker
