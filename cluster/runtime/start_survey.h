// Judges a data directory before a start changes anything in it.
//
// A node whose replicas other nodes can rebuild is refused only for faults of the whole directory.
// A node that has the only replicas loads all of them here, and again when it starts.
//
// Thread: the main thread, with helper threads up to the number of the node's workers.
// Errors: those of Cluster::open() and Cluster::start(), with text for the operator.
#pragma once

#include <optional>

#include "cluster/meta/meta_state.h"
#include "cluster/node/precedence.h"
#include "cluster/runtime/cluster.h"

namespace quorate::cluster {

struct SurveyedDisk {
    std::optional<FoundDisk> found;  // empty if the directory belongs to no cluster yet
    Stake stake = Stake::Settled;
    bool member_seed = false;  // a seed has the address of a member of this node's cluster
};

[[nodiscard]] Result<SurveyedDisk> survey_data_directory(const ClusterOptions& options);

// Returns the stake of the node `self` according to `meta` alone, without its shards' data.
[[nodiscard]] Stake stake_of(const NodeOptions& options, const MetaState& meta, NodeId self);
[[nodiscard]] bool holds_client_data(const ShardCounts& counts);

}  // namespace quorate::cluster
