// Counts the groups at rest that the next plan would move. Between two rounds of moves, no target
// in `meta` says so. A plan takes longer than most admin calls, so it is made once for each state.
//
// Thread: any. Owner: ClusterNodes. Errors: none.
#pragma once

#include <cstdint>
#include <mutex>
#include <utility>

#include "cluster/node/meta_runner.h"
#include "cluster/node/node_summary.h"

namespace quorate::cluster {

class PlannedMoves {
  public:
    // Requires: `summary` is of that view.
    [[nodiscard]] uint32_t count(const MetaView& view, const ClusterSummary& summary) const;

  private:
    mutable std::mutex mutex_;  // guards the rest
    mutable std::pair<const MetaState*, LogIndex> planned_for_;
    mutable uint32_t count_ = 0;
};

}  // namespace quorate::cluster
