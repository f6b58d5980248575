// Finds what cannot be meant in the rules of a node: a tenant that does not exist, and trust in a
// client ID that any client may choose. A write is refused for these, and what is in force already
// is reported.
//
// Pure. Thread: any. Errors: none. Bounded: a list names at most five rules.
#pragma once

#include <string>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/admin_types/acl_target.h"
#include "broker/config/config.h"

namespace quorate::broker {

class QueueRules;

// Whether the client IDs on this listener are bound to users, or are meant to be free.
[[nodiscard]] bool settles_client_ids(const Config& config, const ListenerConfig& listener);
// The first rule that trusts a client ID on one of the `unsettled` listeners, or null.
[[nodiscard]] const AccessRule* rule_trusting_client_id(const AccessRules& rules,
                                                        const std::vector<std::string>& unsettled);
// The refusal of such a rule.
[[nodiscard]] Error client_id_error(const AccessRule& rule);

// The distinct sets of rules of all listeners. `rules` may be null.
[[nodiscard]] std::vector<const AccessRules*> rules_of_listeners(const AccessRules* rules);
// The rules of all listeners that deny something to a group, each once. `rules` may be null.
[[nodiscard]] std::vector<const AccessRule*> denies_of_groups(const AccessRules* rules);

// Each pointer may be null. `unsettled` are the URLs of the listeners with free client IDs.
[[nodiscard]] RuleFindings find_in_rules(const AccessRules* rules, const QueueRules* queues,
                                         const TenantTable* tenants,
                                         const std::vector<std::string>& unsettled);

// Warns where these rules do less among tenants than they seem to. `tenants` may be null.
[[nodiscard]] std::vector<std::string> open_tenant_warnings(const AccessRules& rules,
                                                            const TenantTable* tenants);

}  // namespace quorate::broker
