// G11: a subscriber gets every acknowledged message, or it was disconnected and is told what it
// lost.
//
// First a writer outruns a slow and a hung subscriber with small queues. Then a session that is
// away exceeds the nodes' budgets, and returns while it is trimmed. In half of the seeds the leader
// of a session ends in the middle of each story.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include <memory>

#include "broker/queues/queue_rules.h"
#include "tests/sim/whole/checkers/epilogue.h"

namespace quorate::sim::whole {

// What every node needs for it.
[[nodiscard]] std::shared_ptr<const broker::QueueRules> flow_rules(const Plan& plan);

void check_flow(const Epilogue& world);

}  // namespace quorate::sim::whole
