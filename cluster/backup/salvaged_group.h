// As much of one group as a data directory still has.
//
// The whole log is applied, also entries that this replica did not know to be committed: the leader
// may have acknowledged them on the strength of this very copy. One that was never committed is a
// request whose client got no answer, which may take effect or not.
//
// Thread: one. Owner: the salvage; the engine outlives it. Errors: none; what cannot be read is
// left out, and `problem` says why. Bounded: see offline_replica.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "cluster/backup/offline_replica.h"
#include "cluster/group/term_starts.h"
#include "storage/damage/readable_state.h"
#include "storage/overlay_state.h"
#include "storage/read_only_engine.h"

namespace quorate::cluster {

struct SalvagedGroup {
    std::unique_ptr<storage::ReadableState> stored;
    // Over `stored`; keys have no prefix. Never null.
    std::unique_ptr<storage::OverlayState> state = std::make_unique<storage::OverlayState>(nullptr);
    EntryId last;       // index 0: nothing was found
    ReplicaId replica;  // 0: unknown
    storage::ReadOnlyEngine* source = nullptr;
    uint64_t unconfirmed = 0;
    uint64_t unreadable = 0;  // records
    EntryId committed;
    TermStarts terms;     // up to there
    bool held = false;    // the node had a replica, or may have had one
    std::string problem;  // empty: all that this replica had is here

    [[nodiscard]] bool missing() const { return last.index == LogIndex(); }
    // Each has committed entries that the other lacks, as after a restore of volumes.
    [[nodiscard]] bool conflicts_with(const SalvagedGroup& other) const {
        return terms.contradict(other.committed) || other.terms.contradict(committed);
    }
    // A sound state takes the later entries of a damaged replica, if that log reaches back to it.
    void catch_up_with(const SalvagedGroup& damaged, GroupId group, OfflineMachine& machine);
    // As Raft compares logs (§3.6.1).
    [[nodiscard]] bool better_than(const SalvagedGroup& other) const;
};

// `machine` is of that group, and must be loaded again before it is used.
[[nodiscard]] SalvagedGroup salvage_group(storage::ReadOnlyEngine& engine, GroupId group,
                                          OfflineMachine& machine);

}  // namespace quorate::cluster
