#include "cluster/node/level_gate.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/link/link.h"

namespace quorate::cluster {

void LevelGate::learn(const MetaState& meta, NodeId self) {
    if (meta.node(self) == nullptr) return;
    if (origin_ == Origin::Newcomer) origin_ = Origin::Member;
    level_ = std::max(level_, meta.cluster().feature_level);
    const bool has_old_members = std::ranges::any_of(meta.nodes(), [](const auto& each) {
        return each.second.state != NodeState::Gone && each.second.is_below_floor();
    });
    if (meta.cluster().feature_level >= kFeatureFloor && !has_old_members) all_at_floor_ = true;
}

uint32_t LevelGate::link_version_min() const {
    return all_at_floor_ || origin_ == Origin::Newcomer ? link::kVersionMin : link::kVersionMax;
}

std::string LevelGate::advice() const {
    if (may_serve() || level_ == 0 || origin_ != Origin::Member) return {};
    return fmt::format(
        "a majority of the nodes to run this release, because the cluster is at feature level {} "
        "and a rolling upgrade needs level {}. Either stop all nodes and start them with this "
        "release, or start this node with its previous release again and upgrade through 0.6.0; "
        "see docs/upgrading.md",
        level_, kFeatureFloor);
}

}  // namespace quorate::cluster
