#include "broker/admin/topic_views.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <string>
#include <string_view>

#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

// The number behind the dash, of "node-3".
uint32_t number_in(std::string_view name) {
    uint32_t out = 0;
    const std::string_view digits = name.substr(name.find('-') + 1);
    std::from_chars(digits.data(), digits.data() + digits.size(), out);
    return out;
}

void add_shard(const cluster::ClusterSummary& cluster, uint32_t shard,
               v1::TopicExplainReply& reply) {
    reply.set_shard("shard-" + std::to_string(shard));
    reply.clear_replicas();
    for (const cluster::GroupSummary& group : cluster.groups) {
        if (group.name != reply.shard()) continue;
        for (const NodeId node : group.voters)
            reply.add_replicas(node.value());
        for (const NodeId node : group.learners)
            reply.add_replicas(node.value());
    }
}

uint32_t leader_of(const cluster::ClusterSummary& cluster, std::string_view group) {
    const auto found = std::ranges::find(cluster.groups, group, &cluster::GroupSummary::name);
    return found == cluster.groups.end() ? 0 : found->leader.value();
}

void add_owner(const cluster::ClusterSummary& cluster, NodeId node, const v1::TopicPart& part,
               v1::TopicExplainReply& reply) {
    reply.set_owner(node.value());
    reply.set_retained(part.retained());
    reply.set_retained_bytes(part.retained_bytes());
    for (const v1::TopicRoute& each : part.routes()) {
        v1::TopicRoute& route = *reply.add_routes();
        route = each;
        if (each.to() == "node") {  // a single one does not name itself
            route.set_to("node-" + std::to_string(node.value()));
            route.set_node(node.value());
        } else if (each.to().starts_with("node-")) {
            route.set_node(number_in(each.to()));
        } else {
            route.set_node(leader_of(cluster, each.to()));
        }
    }
}

}  // namespace

void explain_topic(const NodeAsker& nodes, const cluster::ClusterSummary& cluster,
                   v1::TopicExplainReply& reply) {
    const auto answers = nodes.ask_all<requests::ExplainTopic>(reply.topic());
    answers.name_missing(*reply.mutable_missing());
    std::map<std::string, v1::TopicGroup> in_parts;  // the sums, by group
    for (const auto& [node, part] : answers.parts) {
        add_shard(cluster, part.shard(), reply);
        if (part.owner()) add_owner(cluster, node, part, reply);
        for (const v1::TopicSubscriber& each : part.subscribers()) {
            v1::TopicSubscriber& added = *reply.add_subscribers();
            added = each;
            if (!each.durable()) added.set_node(node.value());
        }
        reply.set_subscribers_more(reply.subscribers_more() + part.subscribers_more());
        for (const v1::TopicGroup& each : part.groups()) {
            v1::TopicGroup& added = *reply.add_groups();
            added = each;
            added.set_node(node.value());
        }
        for (const v1::TopicGroup& each : part.group_parts()) {
            v1::TopicGroup& sum = in_parts[each.name()];
            sum.set_parts(sum.parts() + 1);
            sum.set_queued(sum.queued() + each.queued());
        }
    }
    for (v1::TopicGroup& group : *reply.mutable_groups()) {
        const v1::TopicGroup& sum = in_parts[group.name()];
        group.set_parts(sum.parts());
        group.set_queued(group.queued() + sum.queued());
    }
    // Groups are led where their state is, which their routes do not say.
    for (v1::TopicRoute& route : *reply.mutable_routes()) {
        for (const v1::TopicGroup& group : reply.groups()) {
            if (route.to() == "$share/" + group.name()) route.set_node(group.node());
        }
    }
}

}  // namespace quorate::broker
