#include "broker/ctl/cluster_checks.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include <quorate/v1/nodes.pb.h>

#include "broker/ctl/waiting.h"

namespace quorate::ctl {
namespace {

// Of each question with --wait. The last one is not cut short, or its result would be Unknown.
constexpr std::chrono::seconds kRepeatedCheckWithin{10};

CheckResult unanswered(const Refusal& refusal) {
    return {CheckStatus::Unknown, refusal.text, std::nullopt};
}

CheckResult ask_connection(AdminClient& client, const Request& request) {
    using std::chrono::duration_cast;
    using std::chrono::milliseconds;
    const Bounds bounds = bounds_of(request);
    // A later answer could not change the result.
    const std::chrono::duration<double> critical(std::max(bounds.critical, 1.0));
    const auto started = std::chrono::steady_clock::now();
    const auto nodes =
        client.nodes(std::min(request.timeout, duration_cast<milliseconds>(critical)));
    if (const auto* refusal = std::get_if<Refusal>(&nodes))
        return {CheckStatus::Critical, refusal->text, std::nullopt};
    return check_connection(duration_cast<milliseconds>(std::chrono::steady_clock::now() - started),
                            bounds);
}

// A replica may have stopped on a node that runs. Without an answer in time none is known.
CheckResult ask_quorum(AdminClient& client, const std::vector<GroupView>& groups,
                       const std::vector<NodeView>& nodes, Bounds bounds) {
    constexpr std::chrono::milliseconds kReplicasWithin{1500};
    CheckResult of_nodes = check_quorum(groups, nodes, bounds);
    v1::ReplicaListReply replicas;
    if (of_nodes.status == CheckStatus::Critical ||
        client.call({"Nodes.ReplicaList", kReplicasWithin}, v1::GroupRequest(), replicas)) {
        return of_nodes;
    }
    std::set<std::pair<uint32_t, uint32_t>> stopped;
    for (const v1::Replica& each : replicas.replicas()) {
        if (each.role() == "stopped") stopped.emplace(each.group_id(), each.node());
    }
    return check_quorum(without_stopped(groups, stopped), nodes, bounds);
}

CheckResult ask_groups(AdminClient& client, const Request& request,
                       std::chrono::milliseconds limit) {
    // First, because it may take seconds in which nodes turn out to be unreachable.
    v1::ReplicaListReply replicas;
    if (request.verb == Verb::CheckReplicas) {
        if (auto refusal = client.call({"Nodes.ReplicaList", limit}, v1::GroupRequest(), replicas))
            return unanswered(*refusal);
    }
    const auto group_list = client.groups(limit);
    if (const auto* refusal = std::get_if<Refusal>(&group_list)) return unanswered(*refusal);
    const auto node_list = client.nodes(limit);
    if (const auto* refusal = std::get_if<Refusal>(&node_list)) return unanswered(*refusal);
    const auto& groups = std::get<std::vector<GroupView>>(group_list);
    const auto& nodes = std::get<std::vector<NodeView>>(node_list);
    const Bounds bounds = bounds_of(request);
    if (request.verb == Verb::CheckLeader)
        return with_evidence(check_leader(groups, bounds), nodes);
    if (request.verb == Verb::CheckQuorum)
        return with_evidence(ask_quorum(client, groups, nodes, bounds), nodes);
    std::set<std::pair<uint32_t, uint32_t>> working;
    for (const v1::Replica& each : replicas.replicas()) {
        if (each.role() == "leader" || each.role() == "follower")
            working.emplace(each.group_id(), each.node());
    }
    return with_evidence(check_replicas(groups, nodes, working, bounds), nodes);
}

}  // namespace

CheckResult check_cluster(AdminClient& client, const Request& request) {
    if (request.verb == Verb::CheckConnection) return ask_connection(client, request);
    if (!request.wait) return ask_groups(client, request, request.timeout);
    const Waiting waiting(client, request);
    for (;;) {
        CheckResult result = ask_groups(client, request, kRepeatedCheckWithin);
        if (result.status == CheckStatus::Ok || !waiting.again()) return result;
    }
}

}  // namespace quorate::ctl
