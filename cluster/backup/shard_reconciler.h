// Makes shards that stopped at different moments agree, as those of a backup do.
//
// A session's shard knows the truth about it, and all that others hold of it is derived anew:
// - routes, and the durable members of shared groups;
// - outbox numbers: a shard that is behind goes on above all that a receiver has seen of it,
//   or its next messages would be dropped as repeats.
//
//     survey(each shard) ─► repair(each shard) ─► write_routes(each shard, and `wildcards`)
//
// Pure. Thread: one. Errors: of the stores. Bounded: the routes of all shards in memory.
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
    // `store` is the one that `state` was loaded from; its keys have no prefix.
    [[nodiscard]] Status survey(const ShardState& state, const storage::StateStore& store);
    // `state` is of no use afterwards.
    [[nodiscard]] Status repair(ShardId shard, ShardState& state, storage::StateStore& store);
    // Replaces all routes of that group.
    [[nodiscard]] Status write_routes(GroupId group, storage::StateStore& store);

    // Of all that the shards have heard of, which `meta` must not give out again.
    [[nodiscard]] NodeId highest_node() const { return highest_node_; }
    [[nodiscard]] uint32_t highest_start() const { return highest_start_; }

  private:
    using Members = std::map<std::string, std::vector<GroupMember>, std::less<>>;  // by group

    std::map<ShardId, Members> members_;                                // by the group's shard
    std::map<ShardId, std::map<OutboxTarget, OutboxNumber>> received_;  // by the sender
    std::map<GroupId, std::vector<std::pair<std::string, RouteEntry>>> routes_;
    NodeId highest_node_;
    uint32_t highest_start_ = 0;
};

}  // namespace quorate::cluster
