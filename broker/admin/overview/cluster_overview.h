// Turns one node's view of the cluster and the nodes' own reports into an OverviewReply: totals,
// problems, and the sentence that sums them up.
//
// Pure. Thread: any. Errors: none; a member without a usable answer is named as missing.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/node_asker.h"

namespace quorate::broker {

inline constexpr int kOverviewProblemsMax = 50;

struct OverviewInput {
    cluster::ClusterSummary summary;
    bool standalone = false;
    Answers<v1::OverviewPart> answers;
    std::set<std::pair<GroupId, NodeId>> stopped_replicas;
    std::set<NodeId> without_details{};  // did not report its connectors or stopped replicas
};

void add_connector_problems(const v1::ConnectorShowReply& connector, v1::OverviewReply& out);

// Problems that `out` already has are ranked with the others.
void make_overview(const OverviewInput& input, v1::OverviewReply& out);

}  // namespace quorate::broker
