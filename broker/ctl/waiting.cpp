#include "broker/ctl/waiting.h"

#include <algorithm>
#include <cstdio>
#include <thread>

#include <quorate/v1/nodes.pb.h>

#include <fmt/format.h>

#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"
#include "proto/base/number.h"

namespace quorate::ctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kPoll{200};
constexpr std::chrono::milliseconds kQuestionWithin{10'000};

bool order_done(bool drain, const v1::Node& node) {
    if (node.id() == 0) return true;
    if (!drain) return node.state() == "gone";
    // A node that led nothing before has not taken notice of the order for that.
    return node.leads() == 0 && node.state() != "active";
}

}  // namespace

std::optional<Goal> goal_of(const std::string& text) {
    if (text.empty() || text == "healthy") return Goal{Goal::Kind::Healthy, 0};
    if (text == "settled") return Goal{Goal::Kind::Settled, 0};
    if (text == "leader") return Goal{Goal::Kind::Leader, 0};
    const std::string value = text.substr(text.find('=') + 1);
    if (text.starts_with("version=") && !value.empty()) return Goal{Goal::Kind::Version, 0, value};
    if (!text.starts_with("nodes=") && !text.starts_with("members=")) return std::nullopt;
    Goal goal{text.starts_with("nodes=") ? Goal::Kind::Nodes : Goal::Kind::Members, 0};
    if (!read_number(value, goal.nodes) || goal.nodes == 0) return std::nullopt;
    return goal;
}

bool reached(const Goal& goal, const v1::ClusterStatusReply& cluster) {
    if (goal.kind == Goal::Kind::Nodes) return cluster.nodes_running() >= goal.nodes;
    if (goal.kind == Goal::Kind::Members)
        return cluster.nodes() == goal.nodes && cluster.nodes_running() == goal.nodes;
    if (goal.kind == Goal::Kind::Leader)
        return cluster.meta_leader() != 0 && cluster.groups_leaderless() == 0;
    const bool healthy = cluster.not_ready().empty() &&
                         cluster.nodes_running() == cluster.nodes() && cluster.meta_leader() != 0 &&
                         cluster.groups_leaderless() == 0;
    if (goal.kind != Goal::Kind::Settled) return healthy;
    // Between two rounds of moves nothing moves, although replicas are still missing.
    return healthy && cluster.groups_moving() == 0 && cluster.groups_under_replicated() == 0;
}

Waiting::Waiting(AdminClient& client, const Request& request)
    : client_(client), progress_(request, ""), deadline_(Clock::now() + request.timeout) {}

std::chrono::milliseconds Waiting::left() const {
    const auto left =
        std::chrono::duration_cast<std::chrono::milliseconds>(deadline_ - Clock::now());
    return std::clamp(left, std::chrono::milliseconds(1), kQuestionWithin);
}

bool Waiting::again(std::string status) {
    if (Clock::now() >= deadline_) return false;
    progress_.update(std::move(status));
    std::this_thread::sleep_for(std::min(kPoll, left()));
    return true;
}

Answer<ExitCode> Waiting::follow(const std::function<std::optional<Refusal>()>& look) {
    for (bool silent = false; std::ferror(stdout) == 0 && again("");) {
        const std::optional<Refusal> refusal = look();
        if (refusal && refusal->code != ExitCode::Unavailable) return *refusal;
        if (refusal && !silent) remark(refusal->text);
        silent = refusal.has_value();
    }
    return ExitCode::Ok;
}

std::string Waiting::still_serving(const v1::Node& node) {
    if (node.unreachable()) return "it is unreachable";
    if (!node.running()) return node.stale() ? kStaleReason : "";
    v1::NodeRequest asked;
    asked.set_node(std::to_string(node.id()));
    v1::NodeShowReply reply;
    if (auto refusal = client_.call({"Nodes.NodeShow", left()}, asked, reply)) return refusal->text;
    if (reply.missing_size() > 0 || reply.nodes_size() != 1) return "it does not answer";
    const v1::NodeDetail& own = reply.nodes(0);
    if (own.clients() > 0) return "it still has " + counted(own.clients(), "client");
    // A node that is unready for another reason may still accept connections.
    return own.not_ready().starts_with("draining") ? "" : "it still accepts clients";
}

std::optional<Refusal> Waiting::until_done(v1::Node& node, bool drain) {
    const v1::Node from = node;
    std::string serving;
    const auto status = [&] {
        return fmt::format("node {} is {}, holds {} and leads {}{}{}", from.name(), node.state(),
                           counted(node.replicas(), "replica"), counted(node.leads(), "group"),
                           serving.empty() ? "" : "; ", serving);
    };
    do {
        // A node that is leaving may be the one that was asked: another will do, or it is tried
        // again.
        v1::NodeListReply all;
        if (client_.call({"Admin.NodeList", left()}, all)) continue;
        const auto found = std::ranges::find(all.nodes(), from.id(), &v1::Node::id);
        node = found == all.nodes().end() ? v1::Node() : *found;
        if (!order_done(drain, node)) continue;
        serving = drain ? still_serving(node) : "";
        if (serving.empty()) return std::nullopt;
    } while (again(status()));
    return Refusal{ExitCode::Unavailable, "timed out: " + status()};
}

std::string Waiting::other_version(const Goal& goal) {
    if (goal.kind != Goal::Kind::Version) return "";
    v1::NodeShowReply reply;
    if (auto refusal = client_.call({"Nodes.NodeShow", left()}, reply))
        return "cannot read the node versions: " + refusal->text;
    for (const v1::NodeDetail& each : reply.nodes()) {
        if (each.version().empty()) return each.name() + " does not answer";
        if (each.version() != goal.version) return each.name() + " runs " + each.version();
    }
    return "";
}

std::optional<Refusal> Waiting::until_reached(const Goal& goal, v1::ClusterStatusReply& cluster) {
    std::string missing;
    do {
        if (auto refusal = client_.call({"Admin.ClusterStatus", left()}, cluster)) {
            if (refusal->code == ExitCode::Denied) return *refusal;
            missing = refusal->text;
            continue;
        }
        if (reached(goal, cluster)) {
            missing = other_version(goal);
            if (missing.empty()) return std::nullopt;
            continue;
        }
        missing = cluster_summary(cluster);
    } while (again(missing));
    return Refusal{ExitCode::Unavailable, "timed out: " + missing};
}

}  // namespace quorate::ctl
