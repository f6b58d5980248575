// The runners of one worker's groups.
//
// Thread: the worker's. Owner: the WorkerRouter; the runners outlive its use. Errors: none.
#pragma once

#include <map>

#include "cluster/group/group_ids.h"
#include "cluster/worker/leader/shard_runner.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

struct RunnerTable {
    // Returns the group's runner, or null if it is not here or does not accept work.
    [[nodiscard]] GroupRunnerBase* leading(GroupId group) const {
        const auto found = all.find(group);
        ASSERT(!complete || found != all.end(), "a parcel reached the wrong worker");
        return found != all.end() && found->second->accepts_work() ? found->second : nullptr;
    }
    [[nodiscard]] ShardRunner* leading_shard(ShardId shard) const {
        return static_cast<ShardRunner*>(leading(group_of(shard)));
    }
    [[nodiscard]] ShardRunner* shard_runner(ShardId shard) const {
        const auto found = all.find(group_of(shard));
        ASSERT(found != all.end(), "a parcel reached the wrong worker");
        return static_cast<ShardRunner*>(found->second);
    }

    std::map<GroupId, GroupRunnerBase*> all;
    bool complete = false;  // set if all parcels are local, so their groups must be here
};

}  // namespace quorate::cluster
