// Repairs the files of a data directory before a start opens them.
//
// Wrong bytes and missing files are set aside at once: the node could not use them, and their
// originals stay until every group is whole again. Files that merely cannot be read may be sound,
// so their replicas are given up only with a grant, which another node obtains for this one. With
// a grant, the originals also go at once if the rebuild has no room beside them.
//
// Thread: the main thread. Errors: those of storage::repair_stores; Io, with the cause, while a
// grant is refused.
#pragma once

#include <vector>

#include "cluster/runtime/cluster.h"

namespace quorate::cluster {

// Returns whether the node's groups have three or more replicas, judged without opening its stores.
[[nodiscard]] bool others_can_rebuild(const ClusterOptions& options);
// Returns `meta`, `wildcards` and the group of every shard.
[[nodiscard]] std::vector<GroupId> all_groups(const ShardLayout& layout);
[[nodiscard]] Status repair_data_directory(const ClusterOptions& options, const RepairOrder& order,
                                           const Log& log);

}  // namespace quorate::cluster
