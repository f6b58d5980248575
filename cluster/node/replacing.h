// What `/readyz` says while a node copies what the one before it held.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string>

#include "cluster/control/replacement.h"

namespace quorate::cluster {

// Names the first of awaited_groups(); empty if there are none. The overview looks for the first
// word.
[[nodiscard]] std::string replacing_text(const MetaState& meta, NodeId self,
                                         const LeaderlessFor& leaderless_for);

}  // namespace quorate::cluster
