// The safety half of R11, for one process: a replica gives up only a state that it cannot use, and
// without one it keeps its ID, applies, cuts and serves nothing, and is no witness.
//
// *Thread*: one. *Owner*: Replica. *Errors*: the stage keeps the first violation.
#pragma once

#include <cstdint>

#include "cluster/group/group.h"
#include "tests/sim/replicated/checkers.h"
#include "tests/sim/replicated/disk.h"
#include "tests/sim/replicated/machine.h"
#include "tests/sim/replicated/stage.h"

namespace quorate::sim::replicated {

class StateChecker {
  public:
    StateChecker(Stage& stage, const Checkers& checkers, uint32_t replica)
        : stage_(stage), checkers_(checkers), replica_(replica) {}

    // After the start, and after each event.
    void look(const cluster::Group& group, const Machine& machine, const Disk& disk);

  private:
    struct Seen {
        bool stateless = false;
        bool elected = false;
        ReplicaId self;
        uint64_t loads = 0;
        uint64_t entries = 0;
        uint64_t cuts = 0;
    };
    void check_without_state(const Seen& now);

    Stage& stage_;
    const Checkers& checkers_;
    const uint32_t replica_;
    Seen before_;
};

}  // namespace quorate::sim::replicated
