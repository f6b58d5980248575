// What a node that has replaced another waits for before it is ready.
//
// Whoever replaces machines takes the next one when this one is ready. That is safe only when no
// group counts on a vote of the lost disk any more, whether the vote has moved to this node or to
// another, and whether or not the planner has begun that move.
//
// The answer follows from `meta` alone, so a restart changes nothing. The record of a replaced node
// cannot be forgotten while it votes.
//
// Pure functions. Thread: any. Errors: none. Spec: docs/membership.md, "Readiness".
#pragma once

#include <chrono>
#include <functional>
#include <vector>

#include "cluster/meta/meta_state.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// A group without a leader cannot move, and is not waited for. Elections and the first announcement
// of a leader take much less than this, so they do not make the node ready for a moment.
inline constexpr std::chrono::seconds kLeaderlessGroupAfter{10};

// For how long this node could have heard of a leader of the group, and has not.
using LeaderlessFor = std::function<std::chrono::nanoseconds(GroupId)>;

// Ascending. Empty for a node that has replaced nobody.
[[nodiscard]] std::vector<GroupId> awaited_groups(const MetaState& meta, NodeId self,
                                                  const LeaderlessFor& leaderless_for);

}  // namespace quorate::cluster
