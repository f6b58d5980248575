// Keeps a node from serving below kFeatureFloor, and from linking with nodes that are too old.
//
// All releases before 0.7.0 speak link version 2, so a greeting cannot tell 0.6.0 from older ones.
// `meta` can: if all members have brought it to the floor, whoever speaks version 2 is 0.6.0.
// Otherwise the node accepts only version 3. So nothing passes between it and old nodes, which lets
// it go back to its release, and keeps RaiseLevel from nodes that cannot read it.
//
// Pure. Thread: one at a time. Owner: NodeControl. Errors: none.
#pragma once

#include <cstdint>

#include "cluster/meta/meta_state.h"

namespace quorate::cluster {

class LevelGate {
  public:
    LevelGate() = default;
    // `kept` is level_to_keep() of an earlier start, or 0. A `newcomer` has been admitted, and must
    // hear of the cluster's level from any release.
    LevelGate(uint32_t kept, bool newcomer)
        : level_(kept), all_at_floor_(kept >= kFeatureFloor), newcomer_(newcomer) {}

    // A replica that catches up passes through earlier states, so nothing is unlearned.
    void learn(const MetaState& meta, NodeId self);

    [[nodiscard]] bool may_serve() const { return level_ >= kFeatureFloor; }
    [[nodiscard]] uint32_t link_version_min() const;
    // For a later start whose `meta` is damaged or behind; 0: nothing yet.
    [[nodiscard]] uint32_t level_to_keep() const { return all_at_floor_ ? level_ : 0; }

  private:
    uint32_t level_ = 0;  // 0: not known
    bool all_at_floor_ = false;
    bool newcomer_ = false;
};

}  // namespace quorate::cluster
