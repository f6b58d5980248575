// The users of `meta` for logins. An entry is parsed when it is needed, so a node holds each once.
//
// Thread: any; immutable. Owner: the AuthChain. Errors: an entry that cannot be read is no user.
#pragma once

#include <array>
#include <memory>

#include "broker/auth/password_file.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

class ClusterUsers final : public UserDirectory {
  public:
    // `earlier` saves reading the pages that both share; it may be null. A node without
    // auth.cluster_users knows no user, and yet obeys the tombstones. `self` is this node.
    ClusterUsers(std::shared_ptr<const cluster::MetaUsers> table, uint64_t seed,
                 const ClusterUsers* earlier, bool only_tombstones = false, NodeId self = {});

    [[nodiscard]] const cluster::MetaUsers* table() const { return table_.get(); }
    [[nodiscard]] std::optional<PasswordUser> lookup(std::string_view name) const override;
    [[nodiscard]] std::optional<std::vector<std::string>> groups_of(
        std::string_view name) const override;
    [[nodiscard]] bool has_without_password(std::string_view name) const override;
    [[nodiscard]] Tombstone tombstone(std::string_view name) const override;
    [[nodiscard]] bool line_had_tenant(std::string_view name) const override;
    [[nodiscard]] std::optional<bool> holds(const Proof& proof) const override;
    [[nodiscard]] PasswordUser stand_in(std::string_view name) const override;
    [[nodiscard]] std::size_t size() const override {
        if (only_tombstones_) return 0;
        return table_->user_count() - static_cast<std::size_t>(without_password_);
    }
    [[nodiscard]] bool offers(ScramHash hash) const override {
        return scram_users_[static_cast<std::size_t>(hash)] > 0;
    }

  private:
    // Null: there is no such user.
    [[nodiscard]] const std::string* entry_of(std::string_view name) const;

    const std::shared_ptr<const cluster::MetaUsers> table_;
    const uint64_t seed_;
    const bool only_tombstones_;
    const NodeId self_;
    std::array<int64_t, kScramHashes.size()> scram_users_{};
    int64_t without_password_ = 0;
    std::string with_password_;  // the name of some such user, if size() > 0
};

}  // namespace quorate::broker
