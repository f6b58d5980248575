// M8: sessions and messages expire and a delayed will comes (M6), never early and, but for the time
// without a leader, not late.
//
// What the other clients do has no end in time; so two guests play it when all else is settled: one
// is lost for a while, the other writes to it, and the leader of its session may end meanwhile.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include "tests/sim/whole/checkers/epilogue.h"

namespace quorate::sim::whole {

void check_expiry(const Epilogue& world);

}  // namespace quorate::sim::whole
