// Counts and lists the subscriptions of this node's clients that an ACL change would end, and for a
// dry run the clients whose rights would change.
//
// Thread: the inspector's. Errors: those of OwnFacts::rules_with. Bounded: a loop judges about 128
// subscriptions a turn; after a second, or 5,000 durable clients, the answer says that it is
// partial.
#pragma once

#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/access/tried_rules.h"
#include "proto/base/result.h"

namespace quorate::broker {

class FrontEnd;

// Looks only at the clients that the rules or the question's context can concern.
[[nodiscard]] Result<v1::RulesTrialPart> try_on_loops(const std::vector<FrontEnd*>& loops,
                                                      const TriedRules& tried,
                                                      const v1::RulesTrialQuestion& question);

}  // namespace quorate::broker
