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

    [[nodiscard]] Result<cluster::MetaCode> change_user(const UserOrder& order) const;
    // These two hash the password on the calling thread.
    [[nodiscard]] Result<cluster::MetaCode> put_user(const UserForm& form) const;
    [[nodiscard]] Result<cluster::MetaCode> set_password(const PasswordChange& change) const;
    // All or none. Sets UserOrder::before, and leaves a hash that a login has upgraded in place.
    [[nodiscard]] Result<cluster::MetaCode> change_users(UserBatch& batch) const;

  private:
    [[nodiscard]] Status check_room(std::size_t more) const;

    cluster::Cluster& cluster_;
    const std::atomic<uint64_t>& memory_limit_;
    const bool rehashes_;
};

}  // namespace quorate::broker
