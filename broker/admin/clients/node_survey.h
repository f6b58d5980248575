// Asks all nodes several questions for one request. A node that fails one is not asked the next,
// so a silent node is waited for once.
//
// Thread: one of gRPC's, which waits. Owner: the request. Errors: by node, in missing().
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/admin/node_asker.h"

namespace google::protobuf {
class Message;
}

namespace quorate::broker {

class NodeSurvey {
  public:
    // Members that do not run are missing from the start.
    NodeSurvey(const NodeDoor& door, const cluster::ClusterSummary& summary);

    // Parses each answer into `part`, and then calls `take`.
    void ask(const v1::NodeQuestion& question, google::protobuf::Message& part,
             const std::function<void(NodeId)>& take);
    // Why, by node.
    [[nodiscard]] const std::map<NodeId, std::string>& missing() const { return missing_; }

  private:
    const NodeAsker asker_;
    std::vector<NodeId> answering_;
    std::map<NodeId, std::string> missing_;
};

// Null: the summary does not list it.
[[nodiscard]] const cluster::GroupSummary* group_of_shard(const cluster::ClusterSummary& summary,
                                                          ShardId shard);

}  // namespace quorate::broker
