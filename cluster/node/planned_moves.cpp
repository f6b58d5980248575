#include "cluster/node/planned_moves.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "cluster/control/planner.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

uint32_t about_to_move(const MetaState& meta, const ClusterSummary& summary) {
    Planner planner;
    std::vector<MetaCommandBody> commands = planner.plan(meta, {});
    // A newcomer without a zone gets its share later. Other moves that wait for zones are left out,
    // or each step of a rolling restart that sets them would have to wait too.
    const bool newcomer = std::ranges::any_of(summary.nodes, [&meta](const NodeSummary& each) {
        return each.zone.empty() && meta.node(each.node)->up() && each.state == NodeState::Active &&
               each.replicas <= 2;  // `meta` and `wildcards`
    });
    if (newcomer) commands = planner.plan(meta, PlannerOptions().zones_within);
    uint32_t count = 0;
    for (const MetaCommandBody& command : commands) {
        const auto* place = std::get_if<PlaceGroup>(&command);
        if (place == nullptr) continue;
        const MetaGroup& group = *meta.group(place->group);
        const auto voters =
            group.voters | std::views::transform([](ReplicaId each) { return node_of(each); });
        if (group.settled() && !std::ranges::is_permutation(place->voters, voters)) ++count;
    }
    return count;
}

}  // namespace

uint32_t PlannedMoves::count(const MetaView& view, const ClusterSummary& summary) const {
    const std::lock_guard lock(mutex_);
    const std::pair asked(view.state.get(), view.applied);
    if (std::exchange(planned_for_, asked) != asked) count_ = about_to_move(*view.state, summary);
    return count_;
}

}  // namespace quorate::cluster
