// Judges a data directory before a start changes anything in it.
//
// A node whose replicas others can rebuild is refused only for what concerns the whole directory.
// One that has the only replicas loads all of them here, and again when it starts.
//
// Thread: main, and as many of its own as the node has workers.
// Errors: those of Cluster::open() and Cluster::start(), with text for the operator.
#pragma once

#include <optional>

#include "cluster/runtime/cluster.h"

namespace quorate::cluster {

// Nothing: the directory belongs to no cluster yet.
[[nodiscard]] Result<std::optional<FoundDisk>> survey_data_directory(const ClusterOptions& options);

}  // namespace quorate::cluster
