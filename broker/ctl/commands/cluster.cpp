// `cluster` and `events`: the state of the cluster as a whole.
#include <algorithm>
#include <ctime>
#include <map>
#include <utility>

#include <quorate/v1/diagnostics.pb.h>
#include <quorate/v1/views.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/waiting.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> show_cluster_status(AdminClient& client, const Request& request) {
    v1::ClusterStatusReply reply;
    const auto refusal =
        request.command == "cluster wait"
            ? Waiting(client, request).until_reached(*goal_of(request.value), reply)
            : client.call({"Admin.ClusterStatus"}, reply);
    if (refusal) return *refusal;
    return print(shown_status(reply, request.output)) ? ExitCode::Ok : ExitCode::Failure;
}

const char* check_goal(const std::string& text) {
    return !text.empty() && goal_of(text)
               ? nullptr
               : "healthy, settled, leader, nodes=N, members=N or version=X";
}

// What the overview has against a cluster whose nodes and replicas are sound, such as slow
// publishes.
std::vector<std::string> warnings_of_overview(AdminClient& client) {
    v1::OverviewReply overview;
    std::vector<std::string> out;
    if (client.call({"Overview.ClusterOverview"}, overview)) return out;
    for (const v1::Problem& problem : overview.problems())
        out.push_back(problem.severity() + ": " + problem.text());
    return out;
}

Answer<ExitCode> show_health(AdminClient& client, const Request& request) {
    v1::HealthReply reply;
    if (auto refusal = client.call({"Nodes.ClusterHealth"}, reply)) return *refusal;
    const std::string word = reply.healthy() ? "healthy" : "unhealthy";
    Rows out{{}, {{word}}, {word}};
    for (const std::string& problem : reply.problems())
        out.rows.push_back({with_node_names(plain_reason(problem), request.output)});
    if (reply.healthy() && request.output.for_people()) {
        for (std::string& warning : warnings_of_overview(client)) {
            out.rows.front() = {"healthy, with warnings"};
            out.rows.push_back({std::move(warning)});
        }
    }
    const ExitCode code = tell(request, reply, std::move(out));
    return reply.healthy() ? code : ExitCode::Failure;
}

const char* part_in(const v1::Group& group, uint32_t node) {
    const auto among = [node](const auto& nodes) {
        return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
    };
    if (group.leader() == node) return "leader";
    if (among(group.voters())) return "voter";
    if (among(group.learners())) return "learner";
    return among(group.wanted()) ? "wanted" : "-";
}

Answer<ExitCode> show_topology(AdminClient& client, const Request& request) {
    v1::TopologyReply reply;
    if (auto refusal = client.call({"Nodes.ClusterTopology"}, reply)) return *refusal;
    Rows out{{"GROUP"}, {}, {}};
    for (const v1::Node& node : reply.nodes()) {
        const std::string state = node.running()       ? node.state()
                                  : node.unreachable() ? "unreachable"
                                                       : "down";
        const bool zoned = request.output.for_people() && !node.zone().empty();
        out.titles.push_back(node.name() + (zoned ? " [" + node.zone() + "]" : "") +
                             (state == "active" ? "" : " (" + state + ")"));
    }
    for (const v1::Group& group : reply.groups()) {
        out.names.push_back(group.name());
        out.rows.push_back({group.name()});
        for (const v1::Node& node : reply.nodes())
            out.rows.back().emplace_back(part_in(group, node.id()));
    }
    const ExitCode code = tell(request, reply, std::move(out));
    if (reply.nodes_size() > 0 && reply.nodes(0).stale()) tell_stale(request);
    return code;
}

// By Event.of and Event.what.
using Facts = std::map<std::pair<std::string, std::string>, std::string>;

Facts facts_of(const v1::TopologyReply& cluster) {
    Facts out;
    for (const v1::Node& node : cluster.nodes()) {
        const std::string of = "node " + node.name();
        out[{of, "state"}] = node.state();
        out[{of, "start"}] = node.running() ? std::to_string(node.incarnation()) : "down";
    }
    for (const v1::Group& group : cluster.groups()) {
        const std::string of = "group " + group.name();
        if (group.leader() != 0) out[{of, "leader"}] = std::to_string(group.leader());
        out[{of, "voters"}] = fmt::to_string(fmt::join(group.voters(), ","));
        if (!group.learners().empty())
            out[{of, "learners"}] = fmt::to_string(fmt::join(group.learners(), ","));
    }
    return out;
}

// With names in place of the node IDs.
std::string fact_text(const std::string& of, const std::string& value, const Output& form) {
    if (!of.starts_with("group ") || value == "none" || value.empty()) return value;
    std::vector<std::string> nodes = split(value, ',');
    for (std::string& node : nodes)
        node = form.node(static_cast<uint32_t>(std::stoul(node)));
    return fmt::to_string(fmt::join(nodes, ","));
}

void tell_changes(const Facts& before, Facts now, const Output& form) {
    for (const auto& each : before)
        now.emplace(each.first, "none");
    for (const auto& [key, after] : now) {
        const std::string was = before.contains(key) ? before.at(key) : "none";
        if (was == after) continue;
        v1::Event event;
        event.set_at(fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(std::time(nullptr))));
        event.set_of(key.first);
        event.set_what(key.second);
        event.set_before(was);
        event.set_after(after);
        print(streamed(
            event,
            fmt::format("{} {} {}: {} -> {}", event.at(), key.first, key.second,
                        fact_text(key.first, was, form), fact_text(key.first, after, form)),
            form));
    }
}

Answer<ExitCode> watch_events(AdminClient& client, const Request& request) {
    Waiting waiting(client, request);
    Facts known;
    const auto look = [&] {
        v1::TopologyReply reply;
        auto refusal = client.call({"Nodes.ClusterTopology", waiting.look_limit()}, reply);
        if (refusal) return refusal;
        Facts now = facts_of(reply);
        if (!known.empty()) tell_changes(known, now, request.output);
        known = std::move(now);
        return refusal;
    };
    if (auto refusal = look()) return *refusal;
    remark("watching");
    return waiting.follow(look);
}

}  // namespace

std::string shown_status(const v1::ClusterStatusReply& cluster, const Output& form) {
    const std::string meta = cluster.meta_leader() == 0
                                 ? "no known leader"
                                 : "led by node " + form.node(cluster.meta_leader());
    const std::string shards = form.for_people()
                                   ? fmt::format("{}, replication factor {}", cluster.shards(),
                                                 cluster.replication_factor())
                                   : fmt::format("{}, {} copies of each at most", cluster.shards(),
                                                 cluster.replication_factor());
    const auto& unreachable = cluster.nodes_unreachable();
    const Json json{
        {"cluster_id", cluster.cluster_id()},
        {"answered_by", cluster.answered_by()},
        {"ready", cluster.not_ready().empty()},
        {"not_ready", cluster.not_ready()},
        {"nodes", cluster.nodes()},
        {"nodes_running", cluster.nodes_running()},
        {"shards", cluster.shards()},
        {"replication_factor", cluster.replication_factor()},
        {"feature_level", cluster.feature_level()},
        {"meta_leader", cluster.meta_leader()},
        {"groups_leaderless", cluster.groups_leaderless()},
        {"groups_moving", cluster.groups_moving()},
        {"nodes_unreachable", std::vector<std::string>(unreachable.begin(), unreachable.end())},
        {"groups_without_quorum", cluster.groups_without_quorum()},
        {"groups_under_replicated", cluster.groups_under_replicated()},
        {"stale", cluster.stale()}};
    Rows out{{},
             {{"cluster", cluster.cluster_id()},
              {"answered by", "node " + form.node(cluster.answered_by())},
              {"ready", cluster.not_ready().empty() ? "yes" : "no: " + cluster.not_ready()},
              {"nodes", fmt::format("{} of {} running", cluster.nodes_running(), cluster.nodes())},
              {"shards", shards},
              {"features", fmt::format("level {}", cluster.feature_level())},
              {"meta", meta},
              {"groups", fmt::format("{} without a known leader, {} moving",
                                     cluster.groups_leaderless(), cluster.groups_moving())}},
             {cluster.cluster_id()}};
    if (form != OutputForm::Csv) {
        for (auto& row : problems_of(cluster))
            out.rows.push_back(std::move(row));
    }
    return shown_json(json, std::move(out), form, false);
}

void add_cluster_commands(CommandTable& table) {
    table.add_group("cluster", "Set up a cluster, and inspect it as a whole.");
    add_cluster_init_command(table);
    add_overview_commands(table);
    table.add("cluster status", show_cluster_status, "Summarize the nodes, shards and leaders.",
              "--watch 2s", table.watch);
    table.add("cluster health", show_health,
              "Ask every node and list the problems. Exits with 1 if there are any. Otherwise a "
              "table also has the warnings of `cluster overview`.",
              "", table.watch);
    table.add_lasting("cluster wait", show_cluster_status,
                      "Wait until the cluster reaches a state.",
                      "--for settled --timeout 10m\n--for nodes=3",
                      Flag{"--for", &table.to.value, "GOAL",
                           "healthy (default): all nodes run and every group has a leader; "
                           "settled: healthy, and no replica is missing or moving; "
                           "leader: every group has a "
                           "leader; nodes=N: at least N nodes run; members=N: there are exactly N "
                           "members, and all run; version=X: healthy, and all nodes run version X",
                           check_goal});
    table.add("cluster members",
              listing<v1::NodeShowReply>(
                  "Nodes.NodeShow", node_request,
                  {"name", "node", "address", "state", "running", "ready", "version", "clients"}),
              "List the members with their readiness and clients.", "", table.watch);
    add_rebalance_command(table);
    table.add("cluster topology", show_topology, "Show each node's role in each Raft group.", "",
              table.watch);
    table.add("cluster version",
              listing<v1::NodeShowReply>("Nodes.NodeShow", node_request,
                                         {"name", "node", "version", "revision"}),
              "Show the version that each node runs.", "");
    table.add_group("events", "Follow changes in the cluster.");
    table.add_lasting(
        "events watch", watch_events,
        "Print changes of nodes, leaders and replicas. Polls five times a second until --timeout.",
        "--timeout 10m -o json");
}

}  // namespace quorate::ctl
