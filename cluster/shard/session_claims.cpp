#include "cluster/shard/session_claims.h"

#include <variant>

namespace quorate::cluster {

std::optional<std::string> SessionClaims::claim(std::string_view command, const ShardState& state) {
    auto decoded = decode_command(command);
    auto* attach = decoded.ok() ? std::get_if<Attach>(&decoded->body) : nullptr;
    if (attach == nullptr || attach->given_up || !state.unclaimed(attach->client_id))
        return std::nullopt;
    if (attach->identity.empty()) note_anonymous(attach->client_id, state);
    if (anonymous_.contains(attach->client_id)) return std::nullopt;
    attach->adopts = true;
    std::string adopting;
    encode_command(adopting, decoded->header, decoded->body);
    return adopting;
}

// The set is pruned only when it has doubled, so that a wave of reconnects takes linear time.
void SessionClaims::note_anonymous(std::string_view client_id, const ShardState& state) {
    if (anonymous_.size() >= prune_at_) {
        std::erase_if(anonymous_, [&state](const std::string& id) { return !state.unclaimed(id); });
        prune_at_ = 2 * anonymous_.size();
    }
    anonymous_.emplace(client_id);
}

}  // namespace quorate::cluster
