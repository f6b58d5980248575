// The Packet Identifiers of a session begin again after 65,535, and nothing else changes.
//
// A guest reads that many messages, and leaves those around the wrap unanswered. The leader of its
// session ends; at any node it must get them again, in order and under the same identifiers.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate. *Spec*: [MQTT-4.4.0-1].
#pragma once

#include "tests/sim/whole/checkers/epilogue.h"

namespace quorate::sim::whole {

void check_wrap(const Epilogue& world);

}  // namespace quorate::sim::whole
