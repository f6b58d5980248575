// Recovers as much of one group as a data directory still holds.
//
// The whole log is applied, including entries that this replica did not know to be committed: the
// leader may have acknowledged them because this replica had them. An entry that was never
// committed is a request whose client got no answer, so it may take effect or not.
//
// Thread: a single one. Owner: the salvage; the engine outlives the SalvagedGroup. Errors: none;
// what cannot be read is left out, and `problem` says why. Bounded: see offline_replica.h.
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
    // Holds changes in memory on top of `stored`. Its keys have no prefix. Never null.
    std::unique_ptr<storage::OverlayState> state = std::make_unique<storage::OverlayState>(nullptr);
    EntryId last;       // index 0: nothing was found
    ReplicaId replica;  // 0: unknown
    storage::ReadOnlyEngine* source = nullptr;
    uint64_t unconfirmed = 0;
    uint64_t unreadable = 0;  // records that were skipped
    EntryId committed;
    TermStarts terms;     // the first entries of the terms up to `committed`
    bool held = false;    // the node had a replica, or may have had one
    std::string problem;  // empty if everything that the replica had was recovered

    [[nodiscard]] bool missing() const { return last.index == LogIndex(); }
    // Returns true if each copy has committed entries that the other lacks, as after volumes were
    // restored from different moments.
    [[nodiscard]] bool conflicts_with(const SalvagedGroup& other) const {
        return terms.contradict(other.committed) || other.terms.contradict(committed);
    }
    // Applies the later log entries of `damaged` to this state. Does nothing unless this state is
    // undamaged, the other is damaged, and the other's log reaches back to this state.
    void catch_up_with(const SalvagedGroup& damaged, GroupId group, OfflineMachine& machine);
    // Compares the last entries as Raft does (§3.6.1). On a tie, a copy without a problem wins.
    [[nodiscard]] bool better_than(const SalvagedGroup& other) const;
};

// Requires: `machine` was made for `group`. Load it again before any further use.
[[nodiscard]] SalvagedGroup salvage_group(storage::ReadOnlyEngine& engine, GroupId group,
                                          OfflineMachine& machine);

}  // namespace quorate::cluster
