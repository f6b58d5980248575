#include "broker/admin/services/leader_moves.h"

#include <algorithm>

namespace quorate::broker {
namespace {

using cluster::GroupSummary;

bool votes(const GroupSummary& group, NodeId node) {
    return std::ranges::find(group.wanted, node) != group.wanted.end();
}

bool prefers(const GroupSummary& group, NodeId node) {
    return cluster::shard_of_group(group.group) && group.wanted.front() == node;
}

cluster::PlaceGroup preferring(const GroupSummary& group, NodeId node) {
    cluster::PlaceGroup out{group.group, group.version, group.wanted, group.learners};
    const auto at = std::ranges::find(out.voters, node);
    std::rotate(out.voters.begin(), at, at + 1);
    return out;
}

}  // namespace

Result<LeaderMoves> leader_moves(const cluster::ClusterSummary& cluster, const GroupSummary& group,
                                 const cluster::NodeSummary& to) {
    const auto refused = [](const std::string& why) {
        return Error{ErrorCode::InvalidArgument, why};
    };
    if (to.running == Incarnation()) return refused(to.name + " is not running");
    if (to.state != cluster::NodeState::Active)
        return refused(to.name + " is " + to_string(to.state));
    if (group.moving)
        return refused("the replicas of " + group.name + " are moving; try again later");
    if (!votes(group, to.node)) return refused(to.name + " is not a voter of " + group.name);
    if (!cluster::shard_of_group(group.group) || prefers(group, to.node)) return LeaderMoves();
    const auto load = [&cluster](NodeId node) {
        return std::ranges::count_if(
            cluster.groups, [node](const GroupSummary& each) { return prefers(each, node); });
    };
    const NodeId from = group.wanted.front();
    if (load(to.node) < load(from)) return LeaderMoves{{preferring(group, to.node)}, ""};
    for (const GroupSummary& other : cluster.groups) {
        if (other.moving || !prefers(other, to.node) || !votes(other, from)) continue;
        return LeaderMoves{{preferring(other, from), preferring(group, to.node)}, other.name};
    }
    return refused(to.name +
                   " would lead more than its share of the shards, and leads none "
                   "that can move in exchange");
}

}  // namespace quorate::broker
