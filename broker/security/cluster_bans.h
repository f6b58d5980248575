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

#include "broker/access/ban_list.h"
#include "broker/admin_types/security.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

// Returns nothing unless this is the name under which a ban is stored.
[[nodiscard]] std::optional<Banned> banned_under(std::string_view key);
// The bans of the file and of `users`, which it looks up there. Null, as either may be: none.
[[nodiscard]] std::shared_ptr<const BanList> joined_bans(
    std::shared_ptr<const BanList> of_file, std::shared_ptr<const cluster::MetaUsers> users);
// At most `limit` bans of users and as many of client IDs, from the name `start` on.
[[nodiscard]] ClusterBans bans_among(
    const cluster::MetaUsers& users, std::string_view start = {}, std::size_t limit = SIZE_MAX,
    std::chrono::milliseconds ending_after = std::chrono::milliseconds::min());
// These two include the bans that have ended and are still stored.
[[nodiscard]] std::size_t ban_count(const cluster::MetaUsers& users);
[[nodiscard]] std::optional<std::chrono::milliseconds> stored_ban(const cluster::MetaUsers& users,
                                                                  const Banned& banned);
// What `meta` is told. No `until`: the ban is taken back.
[[nodiscard]] UserOrder ban_order(const Banned& banned,
                                  std::optional<std::chrono::milliseconds> until);

}  // namespace quorate::broker
