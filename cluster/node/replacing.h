// Builds the text of `/readyz` while a node copies the replicas of the node that it replaces.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string>

#include "cluster/control/replacement.h"

namespace quorate::cluster {

// Returns a text that names the first few of awaited_groups(), or "" if there are none. The cluster
// overview and the broker's start recognize it by its first word, "replacing".
[[nodiscard]] std::string replacing_text(const MetaState& meta, NodeId self,
                                         const LeaderlessFor& leaderless_for);

}  // namespace quorate::cluster
