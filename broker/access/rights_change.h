// What one client may do under one set of rules and not under another, for a dry run.
//
// Where a verdict changes, one rule or none decides before, and one or none after. So it is enough
// to try the topics that two such rules have in common, with a name that no rule mentions in place
// of each wildcard.
//
// Pure. Thread: any. Errors: none. Bounded: some thousand verdicts, and eight entries in a list.
#pragma once

#include <string>
#include <vector>

#include "broker/access/access_rules.h"

namespace quorate::broker {

struct ClientUnderRules {
    const AccessRules* rules = nullptr;  // of its listener; null: that has no ACL
    Principal who;
};

struct RightsChange {
    // Such as "publish plant/#", if that changes for some topics of the filter. A tenant's client
    // has its own names here.
    std::vector<std::string> gains;
    std::vector<std::string> loses;
    bool complete = true;  // Otherwise there may be more.
    int verdicts = 0;      // what it has cost
};

[[nodiscard]] RightsChange compare_rights(const ClientUnderRules& before,
                                          const ClientUnderRules& after);

}  // namespace quorate::broker
