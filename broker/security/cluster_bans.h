// Bans that administrators put on clients and users, as `meta` keeps them: among the users of the
// cluster, under a name that is a comment in a password file and so no user's. Thus they change one
// by one, hold on every node when that is answered, are in backups, and a version that does
// not know them passes over them.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "broker/admin_types/security.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

[[nodiscard]] ClusterBans bans_among(const cluster::MetaUsers& users);
// What `meta` is told. No `until`: the ban is taken back.
[[nodiscard]] UserOrder ban_order(const Banned& banned,
                                  std::optional<std::chrono::milliseconds> until);

}  // namespace quorate::broker
