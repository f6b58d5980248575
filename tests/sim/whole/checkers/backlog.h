// M14: every acknowledged message is delivered, or is counted as dropped for a reason that applies
// to it (see account.h).
//
// Bursts build a backlog, and an event meets each. Then healthy readers and bystanders must be
// served while the others are still stuck. At last all readers take what is left, so that nothing
// is still queued when the accounts are compared with the counters.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include "tests/sim/whole/backlog/events.h"
#include "tests/sim/whole/checkers/epilogue.h"

namespace quorate::sim::whole {

// Requires: the cluster has had no clients.
void check_backlog(const Epilogue& world, Events& events);

}  // namespace quorate::sim::whole
