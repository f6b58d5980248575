#include "cluster/node/node_summary.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/meta/meta_state.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/names.h"
#include "proto/base/bytes.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;

// Copies that the node has or is to have.
uint32_t replicas_on(const MetaState& meta, NodeId node) {
    uint32_t count = 0;
    for (const auto& [id, group] : meta.groups()) {
        const bool there = group.target_on(node).value() != 0;
        if (there || group.configured_on(node).value() != 0) ++count;
    }
    return count;
}

std::vector<NodeId> nodes_of(const std::vector<ReplicaId>& replicas) {
    std::vector<NodeId> out;
    for (const ReplicaId each : replicas)
        out.push_back(node_of(each));
    return out;
}

GroupSummary summary_of(GroupId id, const MetaGroup& group, NodeId leader) {
    return {id,
            group_display_name(id),
            leader,
            nodes_of(group.configured.voters),
            nodes_of(group.configured.learners),
            nodes_of(group.voters),
            !group.settled(),
            group.version};
}

}  // namespace

MetaCommandBody command_of(const NodeOrder& order) {
    switch (order.verb) {
        case NodeOrder::Verb::Drain:
            return DrainNode{order.node, order.note};
        case NodeOrder::Verb::Undrain:
            return UndrainNode{order.node};
        case NodeOrder::Verb::Decommission:
            return DecommissionNode{order.node, order.note, order.force};
        case NodeOrder::Verb::Forget:
            return ForgetNode{order.node};
    }
    return ForgetNode{};
}

Result<MetaCode> rehearse(MetaState meta, const NodeOrder& order) {
    std::string command;
    encode_meta_command(command, 1, command_of(order));
    storage::StateBatch unwritten;
    const auto answer = meta.apply(command, unwritten);
    if (!answer.ok()) return answer.error();
    return answer->code;
}

ClusterSummary summarize(const MetaState& meta, const std::function<NodeId(GroupId)>& leader_of,
                         const std::function<bool(NodeId, Incarnation)>& reaches) {
    ClusterSummary out;
    out.cluster_id = meta.cluster_id();
    out.shards = meta.cluster().layout.shards;
    out.replication_factor = meta.cluster().replication_factor;
    out.feature_level = meta.cluster().feature_level;
    std::set<NodeId> running;
    for (const auto& [id, node] : meta.nodes()) {
        if (node.up() && (!reaches || reaches(id, node.running))) running.insert(id);
    }
    const auto runs = [&running](NodeId node) { return running.contains(node); };
    std::map<NodeId, uint32_t> leads;
    for (const auto& [id, group] : meta.groups()) {
        NodeId leader = leader_of(id);
        // Without a quorum nobody says that it leads in the place of a node that has ended.
        if (meta.node(leader) != nullptr && !runs(leader)) leader = {};
        if (id == kMetaGroup) out.meta_leader = leader;
        if (leader == NodeId()) ++out.leaderless;
        ++leads[leader];
        if (!group.settled()) ++out.moving;
        GroupSummary each = summary_of(id, group, leader);
        const std::size_t by_factor = shard_of_group(id) ? meta.shard_replicas() : 0;
        each.voters_wanted = static_cast<uint32_t>(std::max(each.wanted.size(), by_factor));
        each.voters_running = static_cast<uint32_t>(std::ranges::count_if(each.voters, runs));
        out.groups.push_back(std::move(each));
    }
    for (const auto& [id, node] : meta.nodes()) {
        out.nodes.push_back({id, node.name, node.address, node.state, node.note, node.replaced_by,
                             runs(id) ? node.running : Incarnation(), replicas_on(meta, id),
                             leads[id], node.up() && !runs(id), node.zone});
    }
    return out;
}

std::vector<std::string> unreachable_nodes(const ClusterSummary& summary) {
    std::vector<std::string> names;
    for (const NodeSummary& each : summary.nodes) {
        if (each.state == NodeState::Gone || each.running != Incarnation()) continue;
        names.push_back(each.replaced_by == NodeId() ? each.name : each.name + " (replaced)");
    }
    return names;
}

std::string encode_leads(uint32_t groups) {
    std::string bytes;
    RecordWriter out(bytes);
    out.u8(kVersion);
    out.u32(groups);
    return bytes;
}

Result<uint32_t> decode_leads(std::string_view bytes) {
    RecordReader in(bytes);
    const uint8_t version = in.u8();
    const uint32_t groups = in.u32();
    if (version == kVersion && in.finished()) return groups;
    return Error{ErrorCode::Corrupt, "malformed leadership report from another node"};
}

}  // namespace quorate::cluster
