// Where groups are to be, and where they are.
#include <algorithm>

#include "cluster/group/group_ids.h"
#include "cluster/meta/meta_state.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {

// A copy that the group has keeps its id: it may hold votes and entries. That is also so when an
// earlier target dropped it and the group is still configured with it.
MetaCode MetaState::allot(const MetaGroup& group, const PlaceGroup& place, Allotment& out) const {
    if (place.voters.size() % 2 == 0 || place.voters.size() > kVotersMax) return MetaCode::Invalid;
    std::set<NodeId> seen;
    MetaCode code = MetaCode::Applied;
    const auto add = [&](NodeId id, std::vector<ReplicaId>& replicas) {
        const MetaNode* at = node(id);
        if (at == nullptr) {
            code = MetaCode::NotFound;
            return;
        }
        if (!seen.insert(id).second) code = MetaCode::Invalid;
        if (at->state == NodeState::Gone) code = MetaCode::Gone;
        ReplicaId replica = group.target_on(id);
        if (replica.value() == 0) replica = group.configured_on(id);
        if (replica.value() == 0) {
            if (at->next_replica == UINT32_MAX) code = MetaCode::LimitExceeded;
            replica = replica_id(id, at->next_replica);
            out.fresh.push_back(id);
        }
        replicas.push_back(replica);
    };
    for (const NodeId id : place.voters)
        add(id, out.voters);
    for (const NodeId id : place.learners)
        add(id, out.learners);
    std::ranges::sort(out.learners);
    return code;
}

void MetaState::on(const PlaceGroup& body, MetaAnswer& answer) {
    const MetaGroup* found = group(body.group);
    if (found == nullptr) {
        answer.code = MetaCode::NotFound;
        return;
    }
    if (found->version != body.version) {
        answer.code = MetaCode::Stale;
        return;
    }
    Allotment allotted;
    answer.code = allot(*found, body, allotted);
    if (answer.code != MetaCode::Applied) return;
    for (const NodeId id : allotted.fresh)
        ++change_node(id)->next_replica;
    MetaGroup& placed = *change_group(body.group);
    ++placed.version;
    placed.voters = std::move(allotted.voters);
    placed.learners = std::move(allotted.learners);
}

void MetaState::on(const ReplaceReplica& body, MetaAnswer& answer) {
    const NodeId id = node_of(body.replica);
    const MetaGroup* found = group(body.group);
    if (found == nullptr || node(id) == nullptr) {
        answer.code = MetaCode::NotFound;
        return;
    }
    const ReplicaId now = found->target_on(id);
    if (now != body.replica) {
        // It was replaced already, or is not wanted any more.
        answer.replica = now;
        if (now < body.replica) answer.code = MetaCode::NotFound;
        return;
    }
    if (node(id)->next_replica == UINT32_MAX) {
        answer.code = MetaCode::LimitExceeded;
        return;
    }
    answer.replica = replica_id(id, change_node(id)->next_replica++);
    MetaGroup& changed = *change_group(body.group);
    ++changed.version;
    std::ranges::replace(changed.voters, body.replica, answer.replica);
    std::ranges::replace(changed.learners, body.replica, answer.replica);
    std::ranges::sort(changed.learners);
    std::erase_if(changed.voided, [id](ReplicaId replica) { return node_of(replica) == id; });
    changed.voided.push_back(body.replica);
}

void MetaState::on(const Configured& body, MetaAnswer& answer) {
    const MetaGroup* found = group(body.group);
    if (found == nullptr) {
        answer.code = MetaCode::NotFound;
        return;
    }
    // Only members that were given out here: a leader that says otherwise is of another cluster.
    bool known = true;
    body.configuration.for_each([&](ReplicaId replica) {
        const MetaNode* at = node(node_of(replica));
        known = known && at != nullptr && number_of(replica) > 0 &&
                number_of(replica) < at->next_replica;
    });
    if (!known) {
        answer.code = MetaCode::Invalid;
    } else if (body.index < found->configured_index) {
        answer.code = MetaCode::Stale;
    } else if (body.index > found->configured_index) {
        MetaGroup& changed = *change_group(body.group);
        changed.configured_index = body.index;
        changed.configured = body.configuration;
        std::erase_if(changed.repairing,
                      [&body](ReplicaId replica) { return !body.configuration.votes(replica); });
    }
}

MetaCode MetaState::judge(const GrantRepair& body) const {
    if (!allows(cluster_.feature_level, Feature::RepairGrants)) return MetaCode::TooOld;
    const MetaNode* asker = node(body.node);
    if (asker == nullptr) return MetaCode::NotFound;
    if (body.restarts != Incarnation() && body.restarts != cluster_.restarting) {
        if (body.restarts != asker->running || body.last_restart != cluster_.restarting)
            return MetaCode::Stale;
        if (!down(cluster_.restarting)) return MetaCode::Running;
    }
    for (const GrantRepair::Group& each : body.groups) {
        const MetaGroup* found = group(each.group);
        if (found == nullptr) return MetaCode::NotFound;
        if (found->repairs_on(body.node) || found->voter_on(body.node) == ReplicaId()) continue;
        if (found->version != each.version) return MetaCode::Stale;
        const bool majority_stays = found->configured.quorum([&](ReplicaId voter) {
            return node_of(voter) != body.node && !found->repairs_on(node_of(voter));
        });
        if (!majority_stays) return MetaCode::TooFew;
    }
    return MetaCode::Applied;
}

void MetaState::on(const GrantRepair& body, MetaAnswer& answer) {
    answer.code = judge(body);
    if (answer.code != MetaCode::Applied) return;
    if (body.restarts != Incarnation()) {
        cluster_.restarting = body.restarts;
        changed_.cluster = true;
    }
    for (const GrantRepair::Group& each : body.groups) {
        const ReplicaId voter = group(each.group)->voter_on(body.node);
        if (voter == ReplicaId() || group(each.group)->repairs_on(body.node)) continue;
        MetaGroup& changed = *change_group(each.group);
        ++changed.version;
        changed.repairing.push_back(voter);
    }
}

void MetaState::on(const EndRepair& body, MetaAnswer& /*answer*/) {
    if (node_of(cluster_.restarting) == body.node && !down(cluster_.restarting)) {
        cluster_.restarting = {};
        changed_.cluster = true;
    }
    for (const GroupId id : body.groups) {
        if (group(id) == nullptr || !group(id)->repairs_on(body.node)) continue;
        std::erase_if(change_group(id)->repairing,
                      [&body](ReplicaId replica) { return node_of(replica) == body.node; });
    }
}

std::vector<std::vector<NodeId>> MetaState::voter_nodes() const {
    std::vector<std::vector<NodeId>> by_shard;
    for (const auto& [id, group] : groups_) {
        if (!shard_of_group(id)) continue;
        std::vector<NodeId>& nodes = by_shard.emplace_back();
        for (const ReplicaId voter : group.configured.voters)
            nodes.push_back(node_of(voter));
    }
    return by_shard;
}

}  // namespace quorate::cluster
