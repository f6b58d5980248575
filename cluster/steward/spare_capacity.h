// Keeps a node that is short of capacity from slowing the clients of one that is not.
//
// A node that lingers lets its workers propose once per period, but they serve the clients of all
// nodes. So a node that does not linger says so while the cluster is busy, and the workers of
// those who hear it do not wait for the period.
//
// Pure. Thread: one at a time; time is an argument. Owner: ClusterNodes. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <utility>

namespace quorate::cluster {

class SpareCapacity {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::string_view kItem = "\x0a";
    static constexpr std::chrono::milliseconds kRepeat{500};
    // For so long after the item, its receiver's workers do not wait.
    static constexpr std::chrono::milliseconds kHolds = 3 * kRepeat;

    // Returns whether to send kItem to all peers now. `commands` is this node's total of applied
    // ones. Call it about ten times a second.
    [[nodiscard]] bool tick(Time now, uint64_t commands, bool lingers) {
        if (now < looked_at_ + kRepeat) return false;
        looked_at_ = now;
        return commands - std::exchange(commands_, commands) >= kCommandsMin && !lingers;
    }

  private:
    // With fewer in kRepeat, commits are too far apart to wait, and an idle cluster sends nothing.
    static constexpr uint64_t kCommandsMin = 25;

    Time looked_at_{};
    uint64_t commands_ = 0;
};

}  // namespace quorate::cluster
