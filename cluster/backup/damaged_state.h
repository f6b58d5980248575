// Makes a state with unreadable records load again, by removing what depends on them.
//
// Thread: a single one. Errors: Corrupt if too much is missing.
#pragma once

#include <cstdint>
#include <span>

#include "cluster/backup/offline_replica.h"
#include "storage/damage/readable_state.h"

namespace quorate::cluster {

// Returns how many messages and other records are lost; for a lost block, that is an estimate.
[[nodiscard]] Result<uint64_t> prune_damaged_state(
    storage::StateStore& state, std::span<const storage::ReadableState::Hole> holes,
    OfflineMachine& machine);

}  // namespace quorate::cluster
