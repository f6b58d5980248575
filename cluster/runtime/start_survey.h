// Judges a data directory before a start changes anything in it.
//
// A node whose replicas others can rebuild is refused only for what concerns the whole directory.
// One that has the only replicas loads all of them here, and again when it starts.
//
// Thread: main, and as many of its own as the node has workers.
// Errors: those of Cluster::open() and Cluster::start(), with text for the operator.
#pragma once

#include <optional>

#include "cluster/meta/meta_state.h"
#include "cluster/node/precedence.h"
#include "cluster/runtime/cluster.h"

namespace quorate::cluster {

struct SurveyedDisk {
    std::optional<FoundDisk> found;  // nothing: the directory belongs to no cluster yet
    Stake stake = Stake::Settled;
    bool member_seed = false;  // a seed has the address of one of its members
};

[[nodiscard]] Result<SurveyedDisk> survey_data_directory(const ClusterOptions& options);

// Of the node `self`, apart from what its shards hold.
[[nodiscard]] Stake stake_of(const NodeOptions& options, const MetaState& meta, NodeId self);
[[nodiscard]] bool holds_client_data(const ShardCounts& counts);

}  // namespace quorate::cluster
