// M15: a subscription's retained messages come before its live ones, and the replay skips a value
// if, and only if, the session gets it live.
//
// Readers subscribe while a writer replaces retained values, adds topics and publishes without the
// retain flag. In some seeds an event meets the replay. Only readers that stay connected are
// judged.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include "tests/sim/whole/backlog/events.h"
#include "tests/sim/whole/checkers/epilogue.h"

namespace quorate::sim::whole {

void check_replay(const Epilogue& world, Events& events);

}  // namespace quorate::sim::whole
