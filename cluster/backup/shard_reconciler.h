// Makes shards that stopped at different moments agree, as those of a backup do.
//
// A session's own shard is authoritative. What other shards hold on its behalf is derived again:
// - routes, and the durable members of shared groups;
// - outbox numbers: a shard that is behind continues above the highest number that any
//   receiver has seen from it, or its next messages would be dropped as repeats.
//
//     survey(each shard) ─► repair(each shard) ─► write_routes(each shard, and `wildcards`)
//
// Pure. Thread: a single one. Errors: those of the stores. Bounded: all routes are in memory.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/shard/shard_state.h"
#include "storage/state_store.h"

namespace quorate::cluster {

class ShardReconciler {
  public:
    // Requires: `state` was loaded from `store`, whose keys have no prefix.
    [[nodiscard]] Status survey(const ShardState& state, const storage::StateStore& store);
    // Writes the shard's corrections to `store`. `state` must not be used afterwards.
    [[nodiscard]] Status repair(ShardId shard, ShardState& state, storage::StateStore& store);
    // Replaces all routes of that group.
    [[nodiscard]] Status write_routes(GroupId group, storage::StateStore& store);

    // The highest node ID and start number that any shard knows. `meta` must not assign them again.
    [[nodiscard]] NodeId highest_node() const { return highest_node_; }
    [[nodiscard]] uint32_t highest_start() const { return highest_start_; }

  private:
    using Members = std::map<std::string, std::vector<GroupMember>, std::less<>>;  // by group name

    std::map<ShardId, Members> members_;                                // by the group's shard
    std::map<ShardId, std::map<OutboxTarget, OutboxNumber>> received_;  // by the sending shard
    std::map<GroupId, std::vector<std::pair<std::string, RouteEntry>>> routes_;
    NodeId highest_node_;
    uint32_t highest_start_ = 0;
};

}  // namespace quorate::cluster
