// The access rules as they would be after a change, for a dry run or a count of its impact.
#pragma once

#include <memory>

#include "broker/access/access_rules.h"
#include "broker/access/affected_clients.h"

namespace quorate::broker {

struct TriedRules {
    // Null: none would apply. style-exempt(shared_ptr): the loops read them.
    std::shared_ptr<const AccessRules> rules;
    AffectedClients affected{};  // The rights of all others would stay as they are.
};

}  // namespace quorate::broker
