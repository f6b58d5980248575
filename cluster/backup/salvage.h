// Writes an ordinary backup from the data directories of stopped nodes, for a cluster that has lost
// a majority of its disks. Each group is taken from the directory with its most recent copy. A
// group that no directory holds is empty. See README.md.
//
// Thread: the main thread; no server runs. Errors: Locked while a node runs; NotFound and Corrupt
// if nothing can be read; InvalidArgument for directories of different clusters; Stale if the sink
// cancels. The directories are never changed.
// Bounded: memory holds the logs' tails, all routes, and the indexes of one shard.
#pragma once

#include <string>
#include <vector>

#include "cluster/backup/salvage_report.h"
#include "cluster/shard/shard_state.h"
#include "proto/base/result.h"

namespace quorate::cluster {

struct SalvageOptions {
    std::vector<std::string> data_dirs;  // must not be empty
    ShardOptions shard;
    std::string version;  // this program's version, for the backup's header
};

[[nodiscard]] Status salvage(const SalvageOptions& options, const SalvageSink& sink);

}  // namespace quorate::cluster
