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
    // `earlier` saves reading the pages that both share; it may be null.
    ClusterUsers(std::shared_ptr<const cluster::MetaUsers> table, uint64_t seed,
                 const ClusterUsers* earlier);

    [[nodiscard]] const cluster::MetaUsers* table() const { return table_.get(); }
    [[nodiscard]] std::optional<PasswordUser> lookup(std::string_view name) const override;
    [[nodiscard]] std::optional<bool> holds(const Proof& proof) const override;
    [[nodiscard]] PasswordUser stand_in(std::string_view name) const override;
    [[nodiscard]] std::size_t size() const override { return table_->user_count(); }
    [[nodiscard]] bool offers(ScramHash hash) const override {
        return scram_users_[static_cast<std::size_t>(hash)] > 0;
    }

  private:
    const std::shared_ptr<const cluster::MetaUsers> table_;
    const uint64_t seed_;
    std::array<int64_t, kScramHashes.size()> scram_users_{};
};

}  // namespace quorate::broker
