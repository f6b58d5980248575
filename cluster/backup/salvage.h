// Writes an ordinary backup from the data directories of stopped nodes, for a cluster that has lost
// a majority of its disks. Each group comes from the directory that has most of it; one that none
// has is empty. See README.md.
//
// Thread: main, in place of a server. Errors: Locked while a node runs; NotFound and Corrupt when
// nothing can be read; InvalidArgument for directories of different clusters; Stale when the sink
// ended it. The directories are never changed.
// Bounded: the logs' tails, all routes, and the indexes of one shard in memory.
#pragma once

#include <string>
#include <vector>

#include "cluster/backup/salvage_report.h"
#include "cluster/shard/shard_state.h"
#include "proto/base/result.h"

namespace quorate::cluster {

struct SalvageOptions {
    std::vector<std::string> data_dirs;  // one at least
    ShardOptions shard;
    std::string version;  // of this program
};

[[nodiscard]] Status salvage(const SalvageOptions& options, const SalvageSink& sink);

}  // namespace quorate::cluster
