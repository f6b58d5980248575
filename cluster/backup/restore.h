// Begins an empty data directory with a backup: what a node holds then is a cluster of its own,
// which leads every group. Started alone it serves as such; started among others it is their first
// node.
//
// The backup is read twice, so that a damaged one is refused before anything is written. All groups
// come into being with one write of the log: until then nothing opens the directory but another
// restore, which begins again.
//
// Thread: main, in place of a server. Errors: NotFound and Corrupt of the backup; InvalidArgument
// when it has another number of shards than `layout`, or a higher feature level than the node;
// AlreadyExists, Locked and Io of the directory. Bounded: the sessions and routes of one shard in
// memory. Spec; README.md.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "cluster/meta/features.h"
#include "cluster/meta/meta_anew.h"
#include "cluster/shard/shard_state.h"
#include "cluster/topics/destination.h"
#include "proto/base/result.h"
#include "storage/rocks_engine.h"

namespace quorate::cluster {

struct RestoreOptions {
    storage::StorageOptions storage;
    ShardLayout layout;
    ShardOptions shard;
    uint64_t cluster_id = 0;                 // of the new cluster
    std::string node_name;                   // of its only node
    uint64_t wall_ms = 0;                    // now, for the events of the connections that it ends
    uint32_t feature_level = kFeatureLevel;  // the most that the node offers
    RestoreConnectors restore_connectors{};  // empty: their records stay as they are
    // Is asked once about the name of each entry of the users' table. Empty: all are kept.
    std::function<bool(std::string_view)> keep_record{};
    bool dry_run = false;  // it ends before the first write
};

[[nodiscard]] Status restore(const RestoreOptions& options, const std::string& file);

// Gives the empty state of a group; once for each group.
using NewGroupState = std::function<Result<storage::StateView>(GroupId)>;
// Writes the state of every group, as a backup would have it.
using FillGroups = std::function<Status(uint64_t cluster_id, const NewGroupState& new_state)>;
// The same with states that `fill` builds.
[[nodiscard]] Status restore_built(const RestoreOptions& options, const FillGroups& fill);

}  // namespace quorate::cluster
