// What an earlier release has left in the shards of a run with Plan::old_rules, and the check that
// today's leaders deliver it (M1, M2).
//
// Two shards in three have a session that is away, its *heir*. It is owed a message in its queue,
// one in the outbox, one in a shared group's queue, and one that was picked from there. The other
// shards are empty.
//
// *Thread*: one. *Errors*: Stage::violate.
#pragma once

#include <string>
#include <vector>

#include "cluster/shard/shard_state.h"
#include "tests/sim/whole/checkers/epilogue.h"

namespace quorate::sim::whole {

// In the lane of all those commands. No node has it.
inline constexpr Incarnation kOldIncarnation = make_incarnation(NodeId(kNodesMax + 1), 1);

// Returns the commands that come next, which may be proposed any number of times. None: all of them
// are applied.
[[nodiscard]] std::vector<std::string> legacy_commands(const Plan& plan, ShardId shard,
                                                       const cluster::ShardState& state);
// The heirs come for their messages, and end their sessions.
void check_legacy(const Epilogue& world);

}  // namespace quorate::sim::whole
