// Finds the groups that a replacement node must wait for before it reports that it is ready.
//
// An operator replaces the next machine as soon as this one is ready. That is safe only when no
// group depends on a vote of the lost disk any more, whether the vote has moved to this node or to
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

// A group that has had no leader for this long cannot move, so the node stops waiting for it. An
// election and the announcement of its winner are much shorter, so they do not make the node ready.
inline constexpr std::chrono::seconds kLeaderlessGroupAfter{10};

// Returns for how long this node has heard of no leader of the group, while it could have.
using LeaderlessFor = std::function<std::chrono::nanoseconds(GroupId)>;

// Returns the groups with a voter on a node that `self` has replaced, in ascending order.
[[nodiscard]] std::vector<GroupId> awaited_groups(const MetaState& meta, NodeId self,
                                                  const LeaderlessFor& leaderless_for);

}  // namespace quorate::cluster
