#include "cluster/control/replacement.h"

#include <algorithm>

#include "cluster/meta/replica_id.h"

namespace quorate::cluster {

std::vector<GroupId> awaited_groups(const MetaState& meta, NodeId self,
                                    const LeaderlessFor& leaderless_for) {
    const MetaNode* own = meta.node(self);
    if (own == nullptr || own->replaced_by != NodeId()) return {};
    const auto of_predecessor = [&](ReplicaId replica) {
        const MetaNode& node = *meta.node(node_of(replica));
        // Match the name too: the replacement may itself have been replaced, and then forgotten.
        return node.replaced_by == self || (node.replaced_by != NodeId() && node.name == own->name);
    };
    std::vector<GroupId> out;
    for (const auto& [id, group] : meta.groups()) {
        const bool counts_on_it = std::ranges::any_of(group.configured.voters, of_predecessor) ||
                                  std::ranges::any_of(group.voters, of_predecessor);
        if (counts_on_it && leaderless_for(id) < kLeaderlessGroupAfter) out.push_back(id);
    }
    return out;
}

}  // namespace quorate::cluster
