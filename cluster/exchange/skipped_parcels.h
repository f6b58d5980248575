// Decides when to ask a node for a resend after large parcels were skipped for lack of memory.
//
// A resend repeats every unanswered message, and each of them may be skipped again. One resend for
// each skip would multiply them, so a node is asked once, when its large parcels have stopped.
//
// Thread: any. Owner: the PostOffice.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <mutex>
#include <vector>

#include "proto/base/ids.h"

namespace quorate::cluster {

class SkippedParcels {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::milliseconds kQuiet{100};
    // Bounds the wait on a link that is never free of large parcels.
    static constexpr std::chrono::seconds kDelayMax{2};

    void skipped(NodeId from, Time now);
    void fragment_arrived(NodeId from, Time now);
    [[nodiscard]] bool any() const { return any_.load(std::memory_order_acquire); }
    // Returns the nodes that are to be asked for a resend, and forgets them.
    [[nodiscard]] std::vector<NodeId> take_due(Time now);

  private:
    struct Skip {
        Time first;
        Time last_fragment;
    };

    std::mutex mutex_;
    std::map<NodeId, Skip> skips_;  // guarded by mutex_
    std::atomic<bool> any_{false};
};

}  // namespace quorate::cluster
