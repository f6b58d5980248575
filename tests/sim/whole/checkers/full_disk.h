// M5 on full disks: a retained write that was refused never replaces a later value.
//
// The owner refuses a write and accepts the deletion that follows it. Both answers are lost, the
// owner crashes, and the loop sends both to the next owner, whose disk has room.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include "tests/sim/whole/checkers/epilogue.h"
#include "tests/sim/whole/edge/links.h"
#include "tests/sim/whole/faults.h"

namespace quorate::sim::whole {

void check_full_disk(const Epilogue& world, Links& links, Sites& sites);

}  // namespace quorate::sim::whole
