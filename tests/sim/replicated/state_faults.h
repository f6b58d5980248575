// The faults of R11: states that are damaged or lost, and reads that fail for a while.
//
// States are damaged on as many replicas at once as leaves one from which the logs continue.
// *Thread*: one. *Owner*: Faults.
#pragma once

#include <cstdint>

#include "tests/sim/replicated/placement.h"
#include "tests/sim/replicated/replica.h"

namespace quorate::sim::replicated {

class StateFaults {
  public:
    StateFaults(Stage& stage, Replicas& replicas, Placement& placement);

    void damage_states();
    void fail_reads();

  private:
    // A bit for each: the leader, one, some or all.
    [[nodiscard]] uint64_t draw_nodes();
    void begin_transfer();
    void count_circumstances(Replica& replica);
    void damage(Replica& replica);

    Stage& stage_;
    Replicas& replicas_;
    Placement& placement_;
    Random random_;
};

}  // namespace quorate::sim::replicated
