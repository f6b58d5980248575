// Checks and makes the changes that administrators ask of the cluster's users.
//
// Thread: any; a change blocks until every node follows it. Errors: InvalidArgument for an entry,
// LimitExceeded if the users would not fit, and those of the cluster.
#pragma once

#include <atomic>
#include <span>

#include "broker/admin_types/security.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

class UserEditor {
  public:
    // `rehashes`: auth.rehash_passwords.
    UserEditor(cluster::Cluster& cluster, const std::atomic<uint64_t>& memory_limit, bool rehashes)
        : cluster_(cluster), memory_limit_(memory_limit), rehashes_(rehashes) {}

    // These two hash the password on the calling thread, and return the user's revision.
    [[nodiscard]] Result<uint64_t> put_user(const UserForm& form) const;
    [[nodiscard]] Result<uint64_t> set_password(const PasswordChange& change) const;
    // All or none. Sets UserOrder::before, and leaves a hash that a login has upgraded in place.
    [[nodiscard]] Status change_users(UserBatch& batch) const;

  private:
    [[nodiscard]] Status plan(UserBatch& batch, cluster::ChangeList& list) const;
    [[nodiscard]] Status plan(const UserForm& form, const std::string& groups,
                              cluster::ChangeList& list) const;
    [[nodiscard]] Status check_room(std::size_t more) const;

    cluster::Cluster& cluster_;
    const std::atomic<uint64_t>& memory_limit_;
    const bool rehashes_;
};

}  // namespace quorate::broker
