// Asks all running nodes for their replicas and their impairments, as control/safety.h needs them.
// It uses the questions that brokers ask each other, which nodes of every release answer.
//
// Thread: any that may block for some seconds. Errors: a node that does not answer is impaired.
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

// The answer of the node `self` to the question for its replicas.
void list_replicas(const std::vector<ReplicaLook>& replicas, const std::set<GroupId>& damaged,
                   NodeId self, v1::ReplicaListReply& reply);

// This node is not asked, since its broker may be waiting for a repair.
struct OwnSurvey {
    NodeId node;
    std::vector<ReplicaLook> replicas;
    std::set<GroupId> damaged;
    std::string impairment;
};
[[nodiscard]] ClusterSurvey survey_cluster(Membership& nodes, const OwnSurvey& own);

}  // namespace quorate::cluster
