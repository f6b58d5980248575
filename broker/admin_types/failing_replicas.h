// The replicas that a quorum cannot count on: those that have stopped, that are still being built,
// or whose leader says that they do not keep up. The server and quoratectl judge by this one rule.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include <quorate/v1/nodes.pb.h>

namespace quorate::broker {

// As group ID and node.
[[nodiscard]] inline std::set<std::pair<uint32_t, uint32_t>> failing_replicas(
    const v1::ReplicaListReply& list) {
    std::set<std::pair<uint32_t, uint32_t>> failing;
    for (const v1::Replica& each : list.replicas()) {
        if (each.role() != "leader" && each.role() != "follower")
            failing.emplace(each.group_id(), each.node());
        for (const uint32_t node : each.stalled())
            failing.emplace(each.group_id(), node);
    }
    return failing;
}

}  // namespace quorate::broker
