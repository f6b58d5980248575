// Administrators who edit one connector record at the same time, each by read, modify and write.
// No edit that was answered Applied may be lost, by a race or by a crash.
//
// Thread: the simulation's. Owner: a test; outlives the lives of the broker.
#pragma once

#include <cstdint>
#include <memory>
#include <set>

#include "tests/sim/disk_simulation.h"

namespace quorate::sim {

struct RecordWorld {
    // The real MetaState, as a fresh process has it.
    [[nodiscard]] std::unique_ptr<Subject> make_subject();

    uint64_t last_edit = 0;
    std::set<uint64_t> applied;
    uint64_t stale = 0;
};

}  // namespace quorate::sim
