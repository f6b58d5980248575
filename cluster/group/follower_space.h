// Tells a leader whether its followers' disks are full. They report that as a Raft priority in
// their heartbeat replies.
//
// A full follower stores whatever its leader accepts, using a reserve that is meant for writes that
// free space. So a leader refuses growth unless a majority has room for it.
//
// Thread: the group's worker. Errors: none.
#pragma once

#include <algorithm>
#include <vector>

#include "cluster/group/group.h"
#include "cluster/raft/priorities.h"

namespace quorate::cluster {

using raft::kFullDiskPriority;

// Returns false if this replica is not the leader, or if no follower reports a full disk.
[[nodiscard]] inline bool majority_lacks_space(const Group& group) {
    const std::vector<GroupFollower> followers = group.followers();
    if (std::ranges::count(followers, kFullDiskPriority, &GroupFollower::priority) == 0)
        return false;
    return !group.configuration().quorum([&](ReplicaId replica) {
        const auto found = std::ranges::find(followers, replica, &GroupFollower::replica);
        return found == followers.end() ||
               (found->priority != kFullDiskPriority && found->recently_active);
    });
}

}  // namespace quorate::cluster
