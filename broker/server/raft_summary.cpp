#include "broker/server/raft_summary.h"

#include <algorithm>

namespace quorate::broker {

RaftSummary::Burst& RaftSummary::note_change(Time now) {
    if (!burst_) burst_ = Burst{now};
    burst_->changed_at = now;
    return *burst_;
}

void RaftSummary::observe(const cluster::ClusterSummary& summary, Time now, const Log& log) {
    for (const cluster::GroupSummary& group : summary.groups) {
        const auto [at, first] = groups_.try_emplace(group.group);
        Seen& seen = at->second;
        const NodeId leader = group.leader != NodeId() ? group.leader : seen.leader;
        if (seen.leader != NodeId() && seen.leader != leader) ++note_change(now).leader_changes;
        if (!first && (seen.voters != group.voters || seen.learners != group.learners))
            ++note_change(now).membership_changes;
        seen = {leader, group.voters, group.learners};
    }
    if (!burst_ || (now - burst_->changed_at < kQuietFor && now - burst_->began < kBurstMax))
        return;
    const auto self = std::ranges::find(summary.nodes, summary.self, &cluster::NodeSummary::node);
    const bool member = self != summary.nodes.end();
    log.info({"raft_summary", "Raft groups changed"},
             {{"leader_changes", burst_->leader_changes},
              {"membership_changes", burst_->membership_changes},
              {"leads", member ? self->leads : 0U},
              {"replicas", member ? self->replicas : 0U},
              {"groups", summary.groups.size()},
              {"leaderless", summary.leaderless},
              {"moving", summary.moving}});
    burst_.reset();
}

}  // namespace quorate::broker
