#include "broker/admin/services/gathering.h"

#include <quorate/v1/admin.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/admin/admin_answers.h"

namespace quorate::broker {

using cluster::ClusterSummary;
using cluster::NodeSummary;

std::vector<NodeSummary> chosen(const ClusterSummary& summary, const std::string& name) {
    const NodeSummary* named = find_node(summary, name);
    std::vector<NodeSummary> out;
    for (const NodeSummary& each : summary.nodes) {
        if (name.empty() ? each.state != cluster::NodeState::Gone : &each == named)
            out.push_back(each);
    }
    return out;
}

Gathering gather_parts(const NodeAsker& asker, const std::vector<NodeSummary>& nodes,
                       const v1::NodeQuestion& question, google::protobuf::Message& reply) {
    const auto lacks = [&reply](NodeId node, const std::string& why) {
        v1::MissingNode missing;
        missing.set_node(node.value());
        missing.set_why(why);
        const auto* field = reply.GetDescriptor()->FindFieldByName("missing");
        reply.GetReflection()->AddMessage(&reply, field)->CopyFrom(missing);
    };
    std::vector<NodeId> running;
    Gathering out;
    for (const NodeSummary& each : nodes) {
        if (each.unreachable) {
            // It may be running, so a change that has to reach all running nodes fails.
            const std::string why = each.name + " is unreachable";
            lacks(each.node, why);
            out.failure =
                Error{ErrorCode::Unavailable, fmt::format("node {}: {}", each.node.value(), why)};
        } else if (each.running == Incarnation()) {
            lacks(each.node, fmt::format("{} is not running", each.name));
        } else {
            running.push_back(each.node);
        }
    }
    const std::unique_ptr<google::protobuf::Message> part(reply.New());
    for (const NodeAnswer& answer : asker.ask(running, question)) {
        if (answer.read(*part)) {
            reply.MergeFrom(*part);
            ++out.answered;
            continue;
        }
        const Error error = answer.bytes.ok()
                                ? Error{ErrorCode::Corrupt, "the node sent an invalid response"}
                                : answer.bytes.error();
        lacks(answer.node, error.message);
        if (!out.failure.ok()) continue;
        out.failure =
            Error{error.code, fmt::format("node {}: {}", answer.node.value(), error.message)};
    }
    return out;
}

std::string until_text(std::chrono::milliseconds until) {
    if (until == std::chrono::milliseconds::max()) return "";
    return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(until.count() / 1000));
}

}  // namespace quorate::broker
