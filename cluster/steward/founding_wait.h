// Decides when a founder of a new cluster may become ready: when no replica has to move and each
// shard is led by its preferred node. Its first clients then meet no leadership transfer.
//
// The wait is bounded, because a cluster also serves with its leaders elsewhere. A node that joins
// does not wait: the others already serve, and report it as running.
//
// Pure; time is an argument, any monotonic clock. Thread: the worker of `meta`, with each tick of a
// node's first incarnation. Owner: ClusterNodes. Errors: none. Spec: docs/membership.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "cluster/meta/meta_state.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class FoundingWait {
  public:
    static constexpr std::chrono::seconds kAbsentMax{5};    // bounds the wait if a founder is down
    static constexpr std::chrono::seconds kStalledMax{10};  // bounds a wait without progress
    static constexpr std::chrono::seconds kTotalMax{30};

    enum class Outcome : uint8_t { Waiting, Done, TimedOut };

    struct View {
        NodeId self;
        // This node is about to cause moves: it is unfit to lead, or its zone is not recorded yet.
        bool unsettled = false;
        std::function<NodeId(GroupId)> leader_of;  // Returns 0 if the leader is unknown.
    };

    // Requires: every earlier call returned Waiting.
    [[nodiscard]] Outcome step(const MetaState& meta, const View& view,
                               std::chrono::nanoseconds now);

  private:
    struct Progress {
        std::size_t pending_groups = 0;
        uint64_t target_versions = 0;  // the sum of the groups' versions; rises with each move
        bool operator==(const Progress&) const = default;
    };

    std::optional<std::chrono::nanoseconds> began_;
    Progress progress_;
    std::chrono::nanoseconds progress_at_{};
};

}  // namespace quorate::cluster
