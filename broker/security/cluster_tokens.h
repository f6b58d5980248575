// Tokens that were issued to administrators, as `meta` keeps them: among the users, as bans are and
// for the reasons in cluster_bans.h.
//
// Pure. Thread: any. Errors: none; a record that cannot be read lets nobody in.
#pragma once

#include <string_view>
#include <vector>

#include "broker/admin_types/security.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

[[nodiscard]] std::vector<IssuedToken> tokens_among(const cluster::MetaUsers& users);
// What `meta` is told. Without a hash the token is revoked.
[[nodiscard]] UserOrder token_order(const IssuedToken& token);

}  // namespace quorate::broker
