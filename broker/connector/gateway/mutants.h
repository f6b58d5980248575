// Deliberate bugs in the write protocol, which its simulation must catch. In the product
// `mutated` is constant false; see cluster/mutants.h.
//
// Thread: one; the test's.
#pragma once

#include <cstdint>

#include "proto/base/mutants.h"

namespace quorate::broker::connector::gateway {

enum class WriteMutant : uint8_t {
    None,
    WriteBeforeCommit,  // a command is acknowledged after its write, as a sink does it
    NoFence,            // the write does not wait until the acknowledgement is committed
    AgeCheckedOnce,     // the age of a command is not checked again after the fence
    RetryUnanswered,    // a write without an answer is repeated
};

inline WriteMutant write_mutant = WriteMutant::None;
[[nodiscard]] inline bool mutated(WriteMutant mutant) {
    return kWithMutants && write_mutant == mutant;
}

}  // namespace quorate::broker::connector::gateway
