// How many subscriptions of connected clients a change of access rules ends, and whose rights it
// changes, over all nodes.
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
class ChangedRights;
class RulesTrialQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

// Inserts it into `out.subscriptions`, which stays sorted and keeps only its first 1,000 entries.
// Requires: the texts are valid UTF-8.
void list_ended_subscription(std::string_view client_id, std::string_view user,
                             std::string_view filter, v1::AclReply& out);

// The same for `out.rights`.
void list_changed_rights(v1::ChangedRights entry, v1::AclReply& out);

// Before the change. `asked` has all of the question but the lists.
void try_rules_on_nodes(const NodeAsker& nodes, const RulesChanges& changes,
                        const v1::RulesTrialQuestion& asked, v1::AclReply& out);
// The same for the lists alone, and only for subscriptions.
void count_ended_subscriptions(const NodeAsker& nodes, const RulesChanges& changes,
                               v1::AclReply& out);

}  // namespace quorate::broker
