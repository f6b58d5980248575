// Tokens that were issued to administrators, as `meta` keeps them: among the users, as bans are and
// for the reasons in cluster_bans.h.
//
// Pure. Thread: any. Errors: none; a record that cannot be read lets nobody in.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin_types/security.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

[[nodiscard]] std::vector<IssuedToken> tokens_among(const cluster::MetaUsers& users);
[[nodiscard]] std::size_t token_count(const cluster::MetaUsers& users);
[[nodiscard]] std::optional<IssuedToken> token_named(const cluster::MetaUsers& users,
                                                     std::string_view name);
// Its time does not tell how much of a stored hash agrees.
[[nodiscard]] std::optional<IssuedToken> token_with_hash(const cluster::MetaUsers& users,
                                                         std::string_view hash);
// What `meta` is told. Without a hash the token is revoked.
[[nodiscard]] UserOrder token_order(const IssuedToken& token);

// Decides on the tokens of a backup, which cannot know those that were revoked after it was taken.
class RestoredTokens {
  public:
    explicit RestoredTokens(bool keep) : keep_(keep) {}

    // See cluster::RestoreOptions::keep_record.
    [[nodiscard]] bool keeps(std::string_view record);
    // A line that says what became of the tokens; empty if the backup had none.
    [[nodiscard]] std::string report() const;

  private:
    static constexpr std::size_t kNamesMax = 20;

    bool keep_;
    std::size_t count_ = 0;
    std::vector<std::string> names_;  // the first kNamesMax
};

}  // namespace quorate::broker
