// Decides for a leader which Attach adopts an imported session that has no owner. The decision goes
// into the log as Attach::adopts, so replicas need no rule of their own.
//
// Thread: the shard's worker. Bounded: by the imported sessions of the shard.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "cluster/shard/shard_state.h"

namespace quorate::cluster {

class SessionClaims {
  public:
    // Takes each encoded Attach in the order of proposal; returns what to propose in its place.
    // Requires: `state` has applied all entries of earlier terms.
    [[nodiscard]] std::optional<std::string> claim(std::string_view command,
                                                   const ShardState& state);
    // At the end of a term: what was proposed is applied or lost before the next one begins.
    void clear() { anonymous_.clear(); }

  private:
    void note_anonymous(std::string_view client_id, const ShardState& state);

    // Client IDs that an anonymous client asked for first. The state shows them as unclaimed until
    // that Attach is applied.
    std::set<std::string, std::less<>> anonymous_;
    std::size_t prune_at_ = 0;
};

}  // namespace quorate::cluster
