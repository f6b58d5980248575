#include "broker/admin/status_page.h"

#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace quorate::broker {
namespace {

using Json = nlohmann::ordered_json;

Json numbers(const std::vector<NodeId>& nodes) {
    Json out = Json::array();
    for (const NodeId each : nodes)
        out.push_back(each.value());
    return out;
}

Json json_of(const cluster::ClusterSummary& cluster) {
    Json nodes = Json::array();
    for (const cluster::NodeSummary& each : cluster.nodes) {
        nodes.push_back({{"id", each.node.value()},
                         {"name", each.name},
                         {"state", cluster::to_string(each.state)},
                         {"running", each.running.value() != 0},
                         {"replicas", each.replicas},
                         {"leads", each.leads},
                         {"unreachable", each.unreachable}});
    }
    Json groups = Json::array();
    for (const cluster::GroupSummary& each : cluster.groups) {
        groups.push_back({{"name", each.name},
                          {"leader", each.leader.value()},
                          {"voters", numbers(each.voters)},
                          {"learners", numbers(each.learners)},
                          {"moving", each.moving}});
    }
    return {{"id", fmt::format("{:016x}", cluster.cluster_id)},
            {"answered_by", cluster.self.value()},
            {"nodes", std::move(nodes)},
            {"groups", std::move(groups)},
            {"stale", cluster.stale}};
}

}  // namespace

std::string status_json(const std::string& version, const std::string& name,
                        const Readiness& readiness,
                        const std::optional<cluster::ClusterSummary>& cluster) {
    const Json out{{"version", version},
                   {"name", name},
                   {"ready", readiness.ready},
                   {"reason", readiness.reason},
                   {"cluster", cluster ? json_of(*cluster) : Json()}};
    return out.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::broker
