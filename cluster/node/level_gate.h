// Keeps a node from serving below kFeatureFloor, and from linking with nodes that are too old.
//
// All releases before 0.7.0 speak link version 2, so a greeting cannot tell 0.6.0 from older ones.
// `meta` can: once it is at the floor and no member last started below it, whoever speaks version 2
// is 0.6.0. Until then the node accepts only version 3. So nothing passes between it and old nodes,
// which lets it go back to its release, and keeps RaiseLevel from nodes that cannot read it.
//
// Pure. Thread: one at a time. Owner: NodeControl. Errors: none.
#pragma once

#include <cstdint>
#include <string>

#include "cluster/meta/meta_state.h"

namespace quorate::cluster {

class LevelGate {
  public:
    // A Newcomer has been admitted, and must hear of the cluster's level from any release.
    enum class Origin : uint8_t { Founder, Newcomer, Member };

    LevelGate() = default;
    // `kept` is level_to_keep() of an earlier start, or 0.
    LevelGate(uint32_t kept, Origin origin)
        : level_(kept), all_at_floor_(kept >= kFeatureFloor), origin_(origin) {}

    // A replica that catches up passes through earlier states, so nothing is unlearned.
    void learn(const MetaState& meta, NodeId self);

    [[nodiscard]] bool may_serve() const { return level_ >= kFeatureFloor; }
    [[nodiscard]] uint32_t link_version_min() const;
    // For a later start whose `meta` is damaged or behind; 0: nothing yet.
    [[nodiscard]] uint32_t level_to_keep() const { return all_at_floor_ ? level_ : 0; }
    // What a node of a cluster below the floor waits for, and what the operator can do; empty if
    // the cluster is not known to be one.
    [[nodiscard]] std::string advice() const;

  private:
    uint32_t level_ = 0;  // 0: not known
    bool all_at_floor_ = false;
    Origin origin_ = Origin::Founder;
};

}  // namespace quorate::cluster
