// Decides for a leader which Attach adopts an imported session that has no owner. The decision goes
// into the log as Attach::adopts, so replicas need no rule of their own.
//
// Thread: the shard's worker. Bounded: by the number of imported sessions in the shard.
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
    // Takes each encoded Attach in the order of proposal. Returns the command to propose in its
    // place, or nullopt to propose it unchanged.
    // Requires: `state` has applied all entries of earlier terms.
    [[nodiscard]] std::optional<std::string> claim(std::string_view command,
                                                   const ShardState& state);
    // Call this when a term ends. Its proposals are applied or lost before claim() is called again.
    void clear() { anonymous_.clear(); }

  private:
    void note_anonymous(std::string_view client_id, const ShardState& state);

    // Holds the client IDs that an anonymous client asked for first, which no later Attach may
    // adopt. The state shows them as unclaimed until that client's Attach is applied.
    std::set<std::string, std::less<>> anonymous_;
    std::size_t prune_at_ = 0;
};

}  // namespace quorate::cluster
