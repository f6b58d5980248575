// Asks all running nodes for their replicas and their impairments, as control/safety.h needs them.
// It uses the admin requests between brokers, which nodes of every release answer.
//
// Thread: any that may block for some seconds. Errors: none; a silent node counts as impaired.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cluster/control/safety.h"
#include "cluster/runtime/membership.h"
#include "cluster/runtime/node_look.h"

namespace quorate::v1 {
class ReplicaListReply;
}

namespace quorate::cluster {

// Fills `reply` with the answer that the node `self` gives to a request for its replicas.
void list_replicas(const std::vector<ReplicaLook>& replicas, const std::set<GroupId>& damaged,
                   NodeId self, v1::ReplicaListReply& reply);

// This node's own part of a survey. It is passed in and not requested, because this node's broker
// may be waiting for a repair.
struct OwnSurvey {
    NodeId node;
    std::vector<ReplicaLook> replicas;
    std::set<GroupId> damaged;
    std::string impairment;
};
[[nodiscard]] ClusterSurvey survey_cluster(Membership& nodes, const OwnSurvey& own);

}  // namespace quorate::cluster
