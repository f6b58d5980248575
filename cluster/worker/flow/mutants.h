// Deliberate bugs in flow control, for mutation testing: the tests must catch each of them.
//
// In the product `mutated` is always false. In a build with QUORATE_MUTANTS, a test sets
// `flow_mutant`. Thread: only the test's.
#pragma once

#include <cstdint>

#include "proto/base/mutants.h"

namespace quorate::cluster {

enum class FlowMutant : uint8_t {
    None,
    StaleReplicaTrims,   // G17: a node cuts by what its replicas hold, however old that is
    PeaksAddUp,          // G17: a probed replica counts with its latest use, not with its least
    ProbeAwaitedAlways,  // G17: a round waits for a shard that has no leader
};

inline FlowMutant flow_mutant = FlowMutant::None;
[[nodiscard]] inline bool mutated(FlowMutant mutant) {
    return kWithMutants && flow_mutant == mutant;
}

}  // namespace quorate::cluster
