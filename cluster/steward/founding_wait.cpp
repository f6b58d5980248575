#include "cluster/steward/founding_wait.h"

#include <algorithm>
#include <utility>

#include "cluster/control/planner.h"
#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {

FoundingWait::Outcome FoundingWait::step(const MetaState& meta, const View& view,
                                         std::chrono::nanoseconds now) {
    if (!began_) began_ = progress_at_ = now;
    const MetaNode* self = meta.node(view.self);
    if (self != nullptr && self->join_token != 0) return Outcome::Done;

    Progress progress;
    for (const auto& [id, group] : meta.groups()) {
        const bool misplaced =
            shard_of_group(id) && view.leader_of(id) != node_of(group.voters.front());
        if (misplaced || !group.settled()) ++progress.pending_groups;
        progress.target_versions += group.version;
    }
    if (std::exchange(progress_, progress) != progress) progress_at_ = now;
    const bool absent = std::ranges::any_of(
        meta.nodes(), [](const auto& each) { return each.second.stays() && !each.second.up(); });
    const bool at_rest =
        self != nullptr && !absent && !view.unsettled && progress.pending_groups == 0;
    // Between two rounds of moves all groups look settled. Only a new plan shows if more follow.
    if (at_rest && Planner().plan(meta, {}).empty()) return Outcome::Done;

    const bool late =
        now >= *began_ + (absent ? kAbsentMax : kTotalMax) || now >= progress_at_ + kStalledMax;
    return late ? Outcome::TimedOut : Outcome::Waiting;
}

}  // namespace quorate::cluster
