// What a reload of the ACL files and the password files opens, in the words of LiftedDenies.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/auth/auth_chain.h"
#include "broker/config/config.h"

namespace quorate::broker {

// Each may be null.
struct RightsInForce {
    const AccessRules* rules = nullptr;
    const AuthChain* users = nullptr;
};

// `config` is the one after the reload.
[[nodiscard]] std::vector<std::string> opened_by_reload(const Config& config,
                                                        const RightsInForce& before,
                                                        const RightsInForce& after);

}  // namespace quorate::broker
