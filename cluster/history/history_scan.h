// One read of a history: planned on the shard's worker from what is in memory, and carried out on
// any thread from the store.
//
// The worker goes on deleting meanwhile, so the scan checks afterwards that what it has passed over
// still existed. It never returns a page with a hole.
//
// Pure. Thread: one at a time. Errors: as HistoryPage::code. Spec: G13.
#pragma once

#include <functional>
#include <memory>

#include "cluster/history/history_query.h"

namespace quorate::storage {
class StateStore;
}

namespace quorate::cluster {

// ShardState::plan_history_read() makes one. It refers to nothing in the shard's memory.
class HistoryScan {
  public:
    // Requires: `store` is the shard's view, has every entry that was applied before the plan, and
    // is not dropped during the call. `out_of_time` ends the page early, after some progress.
    [[nodiscard]] HistoryPage read(const storage::StateStore& store,
                                   const std::function<bool()>& out_of_time) const;
    // Whether read() would use the store. If not, the worker may call it itself.
    [[nodiscard]] bool reads_store() const;
};

}  // namespace quorate::cluster
