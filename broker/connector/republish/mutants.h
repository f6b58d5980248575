// Deliberate bugs in RulePump, one at a time, which tests/sim/republish must catch. In the product
// `mutated` is constant false; see proto/base/mutants.h.
//
// Thread: one; the test's.
#pragma once

#include <cstdint>

#include "proto/base/mutants.h"

namespace quorate::broker::connector {

enum class PumpMutant : uint8_t {
    None,
    TwoInFlight,       // a Forward leaves before the last one is answered
    PastDeadLetter,    // later inputs are forwarded before a dead letter is committed
    GoneCountsAsDone,  // all inputs of a Forward are forgotten because one has left the queue
};

inline PumpMutant pump_mutant = PumpMutant::None;
[[nodiscard]] inline bool mutated(PumpMutant mutant) {
    return kWithMutants && pump_mutant == mutant;
}

}  // namespace quorate::broker::connector
