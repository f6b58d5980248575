// Turns one node's view of the cluster and the nodes' own reports into an OverviewReply: totals,
// problems, and the sentence that sums them up.
//
// Pure. Thread: any. Errors: none; a member without a usable answer is named as missing.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/admin/node_asker.h"

namespace quorate::v1 {
class ConnectorShowReply;
class OverviewReply;
}  // namespace quorate::v1

namespace quorate::broker {

inline constexpr int kOverviewProblemsMax = 50;

struct OverviewInput {
    cluster::ClusterSummary summary;
    bool standalone = false;
    std::vector<NodeAnswer> answers;  // each an OverviewPart
    std::set<std::pair<GroupId, NodeId>> stopped_replicas;
    std::set<NodeId> without_details{};  // did not report its connectors or stopped replicas
};

void add_connector_problems(const v1::ConnectorShowReply& connector, v1::OverviewReply& out);

// Problems that `out` already has are ranked with the others.
void make_overview(const OverviewInput& input, v1::OverviewReply& out);

// Why a member that does not run, or is out of contact, has no answer.
[[nodiscard]] std::string why_absent(const cluster::NodeSummary& node);

}  // namespace quorate::broker
