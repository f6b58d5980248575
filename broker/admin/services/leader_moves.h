// What `meta` has to prefer so that another node leads a group, and goes on to: its planner would
// undo what makes one node lead two shards more than another.
//
// Pure. Thread: any. Errors: InvalidArgument, with why that node cannot lead it.
#pragma once

#include <string>
#include <vector>

#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace quorate::broker {

struct LeaderMoves {
    // In this order. None for `meta` and `wildcards`, which stay where they are handed.
    std::vector<cluster::PlaceGroup> places;
    std::string in_exchange;  // the shard that goes the other way; empty: none
};

[[nodiscard]] Result<LeaderMoves> leader_moves(const cluster::ClusterSummary& cluster,
                                               const cluster::GroupSummary& group,
                                               const cluster::NodeSummary& to);

}  // namespace quorate::broker
