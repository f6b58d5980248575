#include "cluster/node/level_gate.h"

#include <algorithm>

#include "cluster/link/link.h"

namespace quorate::cluster {

void LevelGate::learn(const MetaState& meta, NodeId self) {
    if (meta.node(self) == nullptr) return;
    newcomer_ = false;
    level_ = std::max(level_, meta.cluster().feature_level);
    if (meta.cluster().feature_level >= kFeatureFloor && !meta.cluster().raised)
        all_at_floor_ = true;
}

uint32_t LevelGate::link_version_min() const {
    return all_at_floor_ || newcomer_ ? link::kVersionMin : link::kVersionMax;
}

}  // namespace quorate::cluster
