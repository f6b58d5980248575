// Says which connected clients a change in `meta` can concern. A client that these functions leave
// out is not looked at again, so each names all that its verdict depends on.
//
// Pure. Thread: any. Errors: none. Spec: G9.
#pragma once

#include "broker/access/access_rules.h"
#include "broker/access/affected_clients.h"
#include "broker/security/access_file.h"
#include "broker/tenants/tenant_table.h"
#include "cluster/meta/user_table.h"

namespace quorate::broker {

// Adds the clients whose logins may not hold any more: see Authenticator::review().
void add_affected_logins(const cluster::UserTable& before, const cluster::UserTable& now,
                         AffectedClients& out);
// Adds the clients that some rule of a new, changed or removed list can fit.
void add_affected_by_lists(const ParsedLists& before, const ParsedLists& now, AffectedClients& out);
// Adds the clients to whom the same rules give other rights, because a tenant has another mark or
// has gone. Returns false if none has. Each pointer may be null.
bool add_affected_by_tenants(const TenantTable* before, const TenantTable* now,
                             const AccessRules* rules, AffectedClients& out);

}  // namespace quorate::broker
