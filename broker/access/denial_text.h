// Says why a request is denied that no rule fits.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string>

#include "broker/access/access_rules.h"

namespace quorate::broker {

// `rules` are those of the client's listener, or of all listeners.
[[nodiscard]] inline std::string why_not_allowed(const AccessRules& rules, const Principal& who) {
    std::string text =
        who.tenant != nullptr && who.access == nullptr ? kTenantIsClosed : "no rule allows it";
    const AccessRules* own = &rules;
    for (const AccessRules::Listener& each : rules.listeners()) {
        if (each.url == who.listener) own = each.rules.get();
    }
    if (who.access == nullptr && own != nullptr && own->listeners().empty() && own->size() == 0)
        text += "; the ACL is empty, as after the removal of the last list (quoratectl acl list)";
    return text;
}

}  // namespace quorate::broker
