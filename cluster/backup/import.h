// Fills an empty data directory with another broker's data. The state machines build their own
// records from ordinary commands, and the result is completed like a restored backup (restore.h).
//
// Thread: the main thread; no server runs. Errors: InvalidArgument, before anything is written, if
// the data exceeds what a shard may hold; also the errors of a restore.
// Bounded: the indexes of all shards are in memory, as in a running node.
#pragma once

#include <cstdint>

#include "cluster/backup/import_data.h"
#include "cluster/backup/restore.h"

namespace quorate::cluster {

// Writes the `meta` state of a one-node cluster. It records one start of that node, because that is
// what sets the cluster's feature level.
[[nodiscard]] Status form_meta(storage::StateView store, uint64_t cluster_id,
                               const ShardLayout& layout, uint32_t feature_level);

[[nodiscard]] Status import_data(RestoreOptions options, const ImportData& data,
                                 const ImportProgress& progress);

}  // namespace quorate::cluster
