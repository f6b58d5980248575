#include "cluster/node/names.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "proto/base/log_names.h"
#include "proto/base/number.h"

namespace quorate::cluster {
namespace {

Incarnation last_start(NodeId id, const MetaNode& node) {
    return node.next_incarnation > 1 ? make_incarnation(id, node.next_incarnation - 1)
                                     : Incarnation();
}

}  // namespace

std::string encode(const DiskName& name) {
    return fmt::format("{:016x}-{}-{}", name.cluster_id, name.layout.shards,
                       name.layout.topic_hash_levels);
}

std::optional<DiskName> decode_disk_name(std::string_view text) {
    const auto last = text.rfind('-');
    if (last == std::string_view::npos || last == 0) return std::nullopt;
    const auto middle = text.rfind('-', last - 1);
    if (middle == std::string_view::npos) return std::nullopt;
    DiskName name;
    const bool read = read_number(text.substr(0, middle), name.cluster_id, 16) &&
                      read_number(text.substr(middle + 1, last - middle - 1), name.layout.shards) &&
                      read_number(text.substr(last + 1), name.layout.topic_hash_levels);
    if (!read || name.layout.shards == 0) return std::nullopt;
    return name;
}

std::string group_display_name(GroupId group) {
    if (const auto shard = shard_of_group(group)) return shard_display_name(*shard);
    if (group == kMetaGroup) return "meta";
    return group == kWildcardsGroup ? "wildcards" : "";
}

std::optional<link::Fencing> fencing_of(const MetaState& meta, Incarnation start) {
    const MetaNode* node = meta.node(node_of(start));
    if (node == nullptr || !meta.down(start)) return std::nullopt;
    const Incarnation last = last_start(node_of(start), *node);
    if (start > last) return std::nullopt;
    if (start < last) return link::Fencing{"another process was started as this node", true};
    return link::Fencing{"the cluster marked this node down because it did not respond in time"};
}

std::vector<link::Member> link_members(const MetaState& meta, NodeId self) {
    std::vector<link::Member> members;
    for (const auto& [id, node] : meta.nodes()) {
        if (id == self || node.state == NodeState::Gone || node.address.empty()) continue;
        members.push_back({id, node.name, {node.address}, node.first_up, last_start(id, node)});
        // Only its replacement answers there.
        const MetaNode* replacement = meta.node(node.replaced_by);
        if (!node.up() && replacement != nullptr && replacement->address == node.address)
            members.back().addresses.clear();
    }
    return members;
}

void add_members(std::vector<link::Member>& members, const Admission& told, NodeId self) {
    for (const Admission::Member& each : told.members) {
        if (each.node == self || each.address.empty()) continue;
        const auto known = std::ranges::find(members, each.node, &link::Member::node);
        if (known != members.end()) {
            known->addresses = {each.address};
        } else {
            members.push_back({each.node, each.name, {each.address}});
        }
    }
}

void add_addresses(std::vector<link::Member>& members, const std::vector<std::string>& addresses) {
    for (link::Member& member : members) {
        for (const std::string& address : addresses) {
            if (std::ranges::find(member.addresses, address) == member.addresses.end())
                member.addresses.push_back(address);
        }
    }
}

}  // namespace quorate::cluster
