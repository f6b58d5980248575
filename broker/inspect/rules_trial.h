// Counts and lists the subscriptions of this node's clients that an ACL change would end, and for a
// dry run the clients whose rights would change.
//
// Thread: the inspector's. Errors: those of OwnFacts::rules_with. Bounded: a loop judges about 128
// subscriptions a turn; after a second, or 5,000 durable clients, the answer says that it is
// partial.
#pragma once

#include <string>
#include <vector>

#include "broker/frontend/front_end.h"
#include "broker/inspect/own_facts.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class RulesTrialQuestion;
}

namespace quorate::broker {

// A RulesTrialPart.
[[nodiscard]] Result<std::string> try_rules(const std::vector<FrontEnd*>& loops,
                                            const OwnFacts& facts,
                                            const v1::RulesTrialQuestion& question);

}  // namespace quorate::broker
