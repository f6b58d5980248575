// Chooses the few seeds of a random test that begin with old rules, as a shard of an earlier
// release does. The test then brings such a shard to today's rules by a SetLimits in mid-history.
#pragma once

#include <cstdint>

#include "cluster/shard/command.h"

namespace quorate::cluster::testing {

// One seed in ten has old rules, and those seeds take each value in turn.
[[nodiscard]] constexpr ShardRules first_rules(uint64_t seed) {
    if (seed % 10 != 7) return kShardRules;
    return static_cast<ShardRules>(seed / 10 % static_cast<uint64_t>(kShardRules));
}

// The command by which a leader of today takes over a shard with these limits.
[[nodiscard]] inline SetLimits upgrade_of(ShardLimits limits) {
    limits.rules = kShardRules;
    return {limits};
}

}  // namespace quorate::cluster::testing
