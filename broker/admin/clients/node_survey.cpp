#include "broker/admin/clients/node_survey.h"

#include <algorithm>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/services/gathering.h"

namespace quorate::broker {

NodeSurvey::NodeSurvey(const NodeDoor& door, const cluster::ClusterSummary& summary)
    : asker_(door) {
    for (const cluster::NodeSummary& each : chosen(summary, "")) {
        if (each.running != Incarnation()) {
            answering_.push_back(each.node);
        } else {
            missing_[each.node] =
                each.name + (each.unreachable ? " is unreachable" : " is not running");
        }
    }
}

void NodeSurvey::ask(const v1::NodeQuestion& question, google::protobuf::Message& part,
                     const std::function<void(NodeId)>& take) {
    for (const NodeAnswer& answer : asker_.ask(answering_, question)) {
        if (answer.read(part)) {
            take(answer.node);
            continue;
        }
        missing_[answer.node] =
            answer.bytes.ok() ? "the node sent an invalid response" : answer.bytes.error().message;
        std::erase(answering_, answer.node);
    }
}

const cluster::GroupSummary* group_of_shard(const cluster::ClusterSummary& summary, ShardId shard) {
    const auto found =
        std::ranges::find(summary.groups, cluster::group_of(shard), &cluster::GroupSummary::group);
    return found == summary.groups.end() ? nullptr : &*found;
}

}  // namespace quorate::broker
