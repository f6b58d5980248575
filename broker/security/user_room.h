// How many users the cluster stores and may store. Thread: any. Errors: none.
#pragma once

#include <algorithm>
#include <cstdint>

#include "cluster/runtime/cluster.h"

namespace quorate::broker {

struct UserRoom {
    uint64_t held = 0;  // users and tombstones
    uint64_t limit = 0;
    const char* why = "";  // the end of a sentence about the limit
};

// Every node holds every user, so too many would stop them all, also after a restart.
[[nodiscard]] inline UserRoom user_room(const cluster::Cluster& cluster, uint64_t memory_limit) {
    constexpr uint64_t kMemoryPerUser = 1024;  // of which a user takes about a quarter
    const uint64_t limit = std::clamp<uint64_t>(memory_limit / kMemoryPerUser,
                                                cluster::kOtherNamesMax, cluster::kUsersMax);
    const auto users = cluster.users();
    return {users->user_count() + users->removed_count(), limit,
            limit < cluster::kUsersMax ? ", one for each KiB of limits.memory_high_water" : ""};
}

}  // namespace quorate::broker
