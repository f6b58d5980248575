#include "broker/ctl/waiting.h"

#include <algorithm>
#include <thread>

#include <quorate/v1/nodes.pb.h>

#include <fmt/format.h>

namespace quorate::ctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kPoll{200};
constexpr std::chrono::milliseconds kQuestionWithin{10'000};

bool done(Verb verb, const NodeView& node) {
    if (node.id == 0) return true;
    if (verb != Verb::NodeDrain) return node.state == "gone";
    // A node that led nothing before has not taken notice of the order for that.
    return node.leads == 0 && node.state != "active";
}

}  // namespace

bool reached(const Goal& goal, const ClusterView& cluster) {
    if (goal.kind == Goal::Kind::Nodes) return cluster.running >= goal.nodes;
    if (goal.kind == Goal::Kind::Members)
        return cluster.nodes == goal.nodes && cluster.running == goal.nodes;
    if (goal.kind == Goal::Kind::Leader) return cluster.meta_leader != 0 && cluster.leaderless == 0;
    const bool healthy = cluster.not_ready.empty() && cluster.running == cluster.nodes &&
                         cluster.meta_leader != 0 && cluster.leaderless == 0;
    return healthy && (goal.kind != Goal::Kind::Settled || cluster.moving == 0);
}

Waiting::Waiting(AdminClient& client, const Request& request)
    : client_(client), request_(request), deadline_(Clock::now() + request.timeout) {}

std::chrono::milliseconds Waiting::left() const {
    const auto left =
        std::chrono::duration_cast<std::chrono::milliseconds>(deadline_ - Clock::now());
    return std::clamp(left, std::chrono::milliseconds(1), kQuestionWithin);
}

bool Waiting::again() const {
    if (Clock::now() >= deadline_) return false;
    std::this_thread::sleep_for(std::min(kPoll, left()));
    return true;
}

std::string Waiting::still_serving(const NodeView& node) {
    if (node.unreachable) return "it is unreachable";
    if (!node.running) return node.stale ? kStaleReason : "";
    v1::NodeRequest asked;
    asked.set_node(std::to_string(node.id));
    v1::NodeShowReply reply;
    if (auto refusal = client_.call({"Nodes.NodeShow", left()}, asked, reply)) return refusal->text;
    if (reply.missing_size() > 0 || reply.nodes_size() != 1) return "it does not answer";
    const v1::NodeDetail& own = reply.nodes(0);
    if (own.clients() > 0) return fmt::format("it has {} clients", own.clients());
    // A node that is unready for another reason may still accept connections.
    return own.not_ready().starts_with("draining") ? "" : "it still accepts clients";
}

Answer<NodeView> Waiting::until_done(const NodeView& from) {
    NodeView last = from;
    std::string serving;
    do {
        // A node that is leaving may be the one that was asked: another will do, or it is tried
        // again.
        const auto answer = client_.nodes(left());
        if (const auto* nodes = std::get_if<std::vector<NodeView>>(&answer)) {
            const auto found = std::ranges::find(*nodes, from.id, &NodeView::id);
            last = found == nodes->end() ? NodeView() : *found;
            if (!done(request_.verb, last)) continue;
            serving = request_.verb == Verb::NodeDrain ? still_serving(last) : "";
            if (serving.empty()) return last;
        }
    } while (again());
    return Refusal{ExitCode::Unavailable,
                   fmt::format("not done in time: node {} is {}, holds {} replicas and leads {} "
                               "groups{}{}",
                               from.id, last.state, last.replicas, last.leads,
                               serving.empty() ? "" : "; ", serving)};
}

std::string Waiting::other_version() {
    if (request_.goal.kind != Goal::Kind::Version) return "";
    v1::NodeShowReply reply;
    if (auto refusal = client_.call({"Nodes.NodeShow", left()}, v1::NodeRequest(), reply))
        return "no versions: " + refusal->text;
    for (const v1::NodeDetail& each : reply.nodes()) {
        if (each.version().empty()) return each.name() + " does not answer";
        if (each.version() != request_.goal.version) return each.name() + " runs " + each.version();
    }
    return "";
}

Answer<ClusterView> Waiting::until_reached() {
    std::string missing;
    do {
        const auto answer = client_.cluster_status(left());
        if (const auto* refusal = std::get_if<Refusal>(&answer)) {
            if (refusal->code == ExitCode::Denied) return *refusal;
            missing = refusal->text;
            continue;
        }
        const ClusterView& cluster = std::get<ClusterView>(answer);
        if (reached(request_.goal, cluster)) {
            missing = other_version();
            if (missing.empty()) return cluster;
            continue;
        }
        missing = fmt::format("{} of {} nodes run, {} groups are without a known leader, {} move",
                              cluster.running, cluster.nodes, cluster.leaderless, cluster.moving);
        if (!cluster.unreachable.empty())
            missing += fmt::format("; unreachable: {}", fmt::join(cluster.unreachable, ", "));
        if (!cluster.not_ready.empty()) missing += "; not ready: " + cluster.not_ready;
    } while (again());
    return Refusal{ExitCode::Unavailable, "not so in time: " + missing};
}

}  // namespace quorate::ctl
