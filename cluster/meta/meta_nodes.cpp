// The cluster's birth and settings, and the life of its nodes.
#include <algorithm>

#include "cluster/group/group_ids.h"
#include "cluster/meta/meta_state.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

// A stored RaiseLevel must have the same effect in every later release.
static_assert(kFeatureFloor == 17, "a higher floor needs a command that names its level");

bool fits(std::string_view text) {
    return text.size() <= MetaState::kTextMax;
}

// The members of a founding group: a list without repeats of founders.
bool are_founders(const std::vector<NodeId>& nodes, std::size_t founders, std::set<NodeId>& seen) {
    return std::ranges::all_of(nodes, [&](NodeId id) {
        return id.value() > 0 && id.value() <= founders && seen.insert(id).second;
    });
}

// The largest odd number of nodes, the factor at most.
std::size_t copies_of(uint32_t factor, std::size_t nodes) {
    const std::size_t most = std::min<std::size_t>(factor, nodes);
    return most == 0 ? 0 : most - (most + 1) % 2;
}

std::vector<ReplicaId> founding_replicas(const std::vector<NodeId>& nodes) {
    std::vector<ReplicaId> out;
    for (const NodeId node : nodes)
        out.push_back(replica_id(node, kFoundingReplica));
    return out;
}

void mark_replaced(MetaNode& node, NodeId by) {
    node.replaced_by = by;
    node.state = NodeState::Leaving;
    node.note = "replaced by node " + std::to_string(by.value());
}

// A machine that once started without its volume has replaced itself. When it runs with the volume
// again, its replicas could move only to a successor that will never return. This finds the node
// that runs at the address of `successor`, which is down, and is to take its place back. 0: none.
NodeId returned_for(const MetaState& meta, NodeId successor) {
    const MetaNode* absent = meta.node(successor);
    if (!allows(meta.cluster().feature_level, Feature::RepairGrants) || absent == nullptr ||
        absent->up() || !absent->stays()) {
        return {};
    }
    const MetaGroup& table = *meta.group(kMetaGroup);
    for (const auto& [id, node] : meta.nodes()) {
        // Without a replica of `meta` it would never hear of that, and is about to be gone.
        const bool hears =
            table.target_on(id) != ReplicaId() || table.configured_on(id) != ReplicaId();
        if (node.up() && node.replaced_by != NodeId() && node.name == absent->name &&
            node.address == absent->address && hears) {
            return id;
        }
    }
    return {};
}

// Nothing is discarded: replicas move as after any replacement, and it can be reversed again.
void take_place_back(NodeId id, MetaNode& returned, MetaNode& successor) {
    returned.replaced_by = NodeId();
    returned.state = successor.state;
    returned.note = successor.note;
    mark_replaced(successor, id);
}

}  // namespace

bool MetaState::could_be(const FormCluster& body) {
    if (body.cluster_id == 0 || body.layout.shards == 0 || body.nodes.empty() ||
        body.nodes.size() > kNodesMax || body.layout.shards > kGroupsMax - 2 ||
        body.groups.size() != body.layout.shards + 2 || body.replication_factor == 0 ||
        body.replication_factor > kVotersMax) {
        return false;
    }
    std::set<std::string_view> names;
    for (const FoundingNode& node : body.nodes) {
        if (node.name.empty() || !fits(node.name) || !fits(node.address)) return false;
        if (!names.insert(node.name).second) return false;
    }
    std::set<GroupId> groups;
    for (const FoundingGroup& each : body.groups) {
        const auto shard = shard_of_group(each.group);
        const bool known = shard ? shard->value() < body.layout.shards
                                 : each.group == kMetaGroup || each.group == kWildcardsGroup;
        if (!known || !groups.insert(each.group).second) return false;
        std::set<NodeId> members;
        if (each.voters.size() % 2 == 0 || each.voters.size() > kVotersMax) return false;
        if (!are_founders(each.voters, body.nodes.size(), members)) return false;
        if (!are_founders(each.learners, body.nodes.size(), members)) return false;
    }
    return true;
}

void MetaState::on(const FormCluster& body, MetaAnswer& answer) {
    if (cluster_.id != 0) {
        if (cluster_.id != body.cluster_id) answer.code = MetaCode::Exists;
        return;
    }
    if (!could_be(body)) {
        answer.code = MetaCode::Invalid;
        return;
    }
    changed_.cluster = true;
    cluster_ = MetaCluster{body.cluster_id, body.layout, body.replication_factor, NodeId(1)};
    for (const FoundingNode& founder : body.nodes) {
        const NodeId id = cluster_.next_node;
        ++cluster_.next_node;
        MetaNode& node = nodes_[id];
        node.name = founder.name;
        node.address = founder.address;
        node.first_up = make_incarnation(id, 1);
        node.next_replica = kFoundingReplica + 1;
        changed_.nodes.insert(id);
    }
    for (const FoundingGroup& founded : body.groups) {
        MetaGroup& group = groups_[founded.group];
        group.voters = founding_replicas(founded.voters);
        group.learners = founding_replicas(founded.learners);
        std::ranges::sort(group.learners);
        group.configured = group.target();
        changed_.groups.insert(founded.group);
    }
}

void MetaState::on(const SetReplication& body, MetaAnswer& answer) {
    if (body.factor == 0 || body.factor > kVotersMax) {
        answer.code = MetaCode::Invalid;
        return;
    }
    changed_.cluster = true;
    cluster_.replication_factor = body.factor;
}

void MetaState::on(const JoinNode& body, MetaAnswer& answer) {
    NodeId before;
    for (const auto& [id, node] : nodes_) {
        if (node.join_token == answer.token) {
            answer.node = id;
            return;
        }
        if (node.state == NodeState::Gone) continue;
        if (node.name == body.name && node.replaced_by.value() == 0) before = id;
        if (node.up() && node.address == body.address && node.name != body.name) {
            answer.code = MetaCode::AddressTaken;
        }
    }
    if (answer.code != MetaCode::Applied) return;
    if (before.value() != 0 && node(before)->up()) {
        answer.code = MetaCode::Exists;
        answer.node = before;
        return;
    }
    if (body.name.empty()) {
        answer.code = MetaCode::Invalid;
        return;
    }
    if (nodes_.size() >= kNodesMax && allows(cluster_.feature_level, Feature::LayoutBounds)) {
        const auto oldest = std::ranges::find_if(nodes_, [this](const auto& each) {
            return each.second.state == NodeState::Gone && !each.second.up() && !holds(each.first);
        });
        if (oldest != nodes_.end()) on(ForgetNode{oldest->first}, answer);
    }
    if (nodes_.size() >= kNodesMax || cluster_.next_node.value() == UINT32_MAX ||
        !fits(body.name) || !fits(body.address)) {
        answer.code = MetaCode::LimitExceeded;
        return;
    }
    changed_.cluster = true;
    answer.node = cluster_.next_node;
    ++cluster_.next_node;
    nodes_[answer.node].first_up = make_incarnation(answer.node, 1);
    MetaNode& joined = *change_node(answer.node);
    joined.name = body.name;
    joined.address = body.address;
    joined.join_token = answer.token;
    if (before.value() == 0) return;
    // It has lost its disk, or somebody else has taken its place: what it held is made anew.
    mark_replaced(*change_node(before), answer.node);
}

void MetaState::on(const StartNode& body, MetaAnswer& answer) {
    MetaNode* node = change_node(body.node);
    if (node == nullptr) {
        answer.code = MetaCode::NotFound;
        return;
    }
    if (node->start_token == answer.token) {
        answer.incarnation = make_incarnation(body.node, node->next_incarnation - 1);
        return;
    }
    if (node->state == NodeState::Gone) {
        answer.code = MetaCode::Gone;
        return;
    }
    if (!fits(body.address) || node->next_incarnation == UINT32_MAX) {
        answer.code = MetaCode::LimitExceeded;
        return;
    }
    if (body.feature_level < cluster_.feature_level) {
        answer.code = MetaCode::TooOld;
        return;
    }
    node->feature_level = body.feature_level;
    // One process at a time: whoever starts later is the node.
    node->running = make_incarnation(body.node, node->next_incarnation++);
    node->first_up = node->running;
    node->address = body.address;
    node->start_token = answer.token;
    answer.incarnation = node->running;
    const NodeId successor = node_named(node->name);
    if (returned_for(*this, successor) == body.node)
        take_place_back(body.node, *node, *change_node(successor));
}

NodeId MetaState::node_named(std::string_view name) const {
    for (const auto& [id, each] : nodes_) {
        if (each.name == name && each.state != NodeState::Gone && each.replaced_by == NodeId())
            return id;
    }
    return {};
}

std::size_t MetaState::shard_replicas() const {
    const auto staying =
        std::ranges::count_if(nodes_, [](const auto& entry) { return entry.second.stays(); });
    return copies_of(cluster_.replication_factor, static_cast<std::size_t>(staying));
}

void MetaState::on(const RenameNode& body, MetaAnswer& answer) {
    const MetaNode* found = node(body.node);
    const NodeId holder = node_named(body.name);
    if (!allows(cluster_.feature_level, Feature::RenameNode)) {
        answer.code = MetaCode::TooOld;
    } else if (found == nullptr) {
        answer.code = MetaCode::NotFound;
    } else if (!found->stays()) {
        answer.code = MetaCode::Gone;
    } else if (body.name.empty()) {
        answer.code = MetaCode::Invalid;
    } else if (!fits(body.name)) {
        answer.code = MetaCode::LimitExceeded;
    } else if (holder != NodeId() && holder != body.node) {
        answer.code = MetaCode::Exists;
    } else {
        change_node(body.node)->name = body.name;
    }
}

void MetaState::on(const SetZone& body, MetaAnswer& answer) {
    const MetaNode* found = node(body.node);
    if (!allows(cluster_.feature_level, Feature::Zones)) {
        answer.code = MetaCode::TooOld;
    } else if (found == nullptr) {
        answer.code = MetaCode::NotFound;
    } else if (found->state == NodeState::Gone) {
        answer.code = MetaCode::Gone;
    } else if (body.zone.empty()) {
        answer.code = MetaCode::Invalid;
    } else if (!fits(body.zone)) {
        answer.code = MetaCode::LimitExceeded;
    } else {
        change_node(body.node)->zone = body.zone;
    }
}

void MetaState::raise_feature_level() {
    uint32_t oldest = UINT32_MAX;
    for (const auto& [id, node] : nodes_) {
        if (node.state != NodeState::Gone) oldest = std::min(oldest, node.feature_level);
    }
    if (oldest == UINT32_MAX || oldest <= cluster_.feature_level) return;
    cluster_.feature_level = oldest;
    changed_.cluster = true;
}

int MetaState::lead_at_floor() const {
    int lead = 0;
    for (const auto& [id, node] : nodes_) {
        if (node.stays() && node.next_incarnation > 1)
            lead += node.feature_level >= kFeatureFloor ? 1 : -1;
    }
    return lead;
}

// A majority of the voters of `meta` may be a few of many nodes. Those could still go back to their
// release, so they are not enough.
void MetaState::on(const RaiseLevel& /*body*/, MetaAnswer& answer) {
    if (cluster_.feature_level >= kFeatureFloor || lead_at_floor() < 0) {
        answer.code = MetaCode::Stale;
        return;
    }
    cluster_.feature_level = kFeatureFloor;
    cluster_.raised = true;
    changed_.cluster = true;
}

void MetaState::on(const DrainNode& body, MetaAnswer& answer) {
    MetaNode* node = change_node(body.node);
    if (node == nullptr) {
        answer.code = MetaCode::NotFound;
    } else if (!node->stays()) {
        answer.code = MetaCode::Gone;
    } else if (!fits(body.note)) {
        answer.code = MetaCode::LimitExceeded;
    } else if (!others_serve(body.node)) {
        answer.code = MetaCode::LastNode;
    } else {
        node->state = NodeState::Draining;
        node->note = body.note;
    }
}

void MetaState::on(const UndrainNode& body, MetaAnswer& answer) {
    MetaNode* node = change_node(body.node);
    if (node == nullptr) {
        answer.code = MetaCode::NotFound;
    } else if (node->state == NodeState::Gone || node->replaced_by.value() != 0) {
        answer.code = MetaCode::Gone;
    } else {
        node->state = NodeState::Active;
        node->note.clear();
    }
}

bool MetaState::others_stay(NodeId id) const {
    return std::ranges::any_of(
        nodes_, [id](const auto& entry) { return entry.first != id && entry.second.stays(); });
}

bool MetaState::others_serve(NodeId id) const {
    return std::ranges::any_of(nodes_, [id](const auto& entry) {
        return entry.first != id && entry.second.state == NodeState::Active && entry.second.up();
    });
}

bool MetaState::too_few_without(NodeId id) const {
    std::size_t stay = 0;
    std::size_t run = 0;
    for (const auto& [other, each] : nodes_) {
        if (other == id || !each.stays()) continue;
        ++stay;
        if (each.up()) ++run;
    }
    const std::size_t copies = copies_of(cluster_.replication_factor, stay);
    return copies < copies_of(cluster_.replication_factor, stay + 1) || run < copies;
}

void MetaState::on(const DecommissionNode& body, MetaAnswer& answer) {
    MetaNode* node = change_node(body.node);
    if (node == nullptr) {
        answer.code = MetaCode::NotFound;
    } else if (node->state == NodeState::Gone) {
        answer.code = MetaCode::Gone;
    } else if (!others_stay(body.node)) {
        answer.code = MetaCode::LastNode;
    } else if (node->stays() && !body.force && too_few_without(body.node)) {
        answer.code = MetaCode::TooFew;
    } else if (!fits(body.note)) {
        answer.code = MetaCode::LimitExceeded;
    } else {
        node->state = NodeState::Leaving;
        node->note = body.note;
    }
}

void MetaState::end_incarnations(NodeId id, MetaNode& node) {
    node.running = Incarnation();
    node.first_up = make_incarnation(id, node.next_incarnation);
}

void MetaState::on(const NodeGone& body, MetaAnswer& answer) {
    MetaNode* node = change_node(body.node);
    if (node == nullptr) {
        answer.code = MetaCode::NotFound;
    } else if (node->stays()) {
        answer.code = MetaCode::Invalid;
    } else if (holds(body.node)) {
        answer.code = MetaCode::Holds;
    } else {
        node->state = NodeState::Gone;
        end_incarnations(body.node, *node);
    }
}

void MetaState::on(const ForgetNode& body, MetaAnswer& answer) {
    const MetaNode* found = node(body.node);
    if (found == nullptr) {
        answer.code = MetaCode::NotFound;
    } else if (found->up()) {
        answer.code = MetaCode::Running;
    } else if (holds(body.node)) {
        answer.code = MetaCode::Holds;
    } else {
        nodes_.erase(body.node);
        changed_.nodes.insert(body.node);
        for (auto& [id, group] : groups_) {
            const auto lost = std::erase_if(
                group.voided, [&](ReplicaId replica) { return node_of(replica) == body.node; });
            if (lost > 0) changed_.groups.insert(id);
        }
    }
}

void MetaState::on(const IncarnationDown& body, MetaAnswer& answer) {
    const NodeId id = node_of(body.incarnation);
    MetaNode* node = change_node(id);
    if (node == nullptr || body.incarnation >= make_incarnation(id, node->next_incarnation)) {
        answer.code = MetaCode::NotFound;
        return;
    }
    if (body.incarnation < node->first_up) return;
    node->first_up = body.incarnation.next();
    if (node->running <= body.incarnation) node->running = Incarnation();
    if (const NodeId returned = returned_for(*this, id); returned != NodeId())
        take_place_back(returned, *change_node(returned), *node);
}

}  // namespace quorate::cluster
