// One reply of the parts that nodes answer, each for itself.
//
// Thread: one of gRPC's, which waits. Errors: a node that has no part is named in the reply.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/admin/node_asker.h"

namespace google::protobuf {
class Message;
}

namespace quorate::broker {

// The one of that name or id, or without a name all that have not left.
[[nodiscard]] std::vector<cluster::NodeSummary> chosen(const cluster::ClusterSummary& summary,
                                                       const std::string& name);

struct Gathering {
    std::size_t answered = 0;  // nodes
    Status failure;            // of the first that runs and has no part
};

// Requires: `reply` has a field `missing`, of MissingNode.
Gathering gather_parts(const NodeAsker& asker, const std::vector<cluster::NodeSummary>& nodes,
                       const v1::NodeQuestion& question, google::protobuf::Message& reply);

// A time since the Unix epoch as RFC 3339; max() is empty.
[[nodiscard]] std::string until_text(std::chrono::milliseconds until);

}  // namespace quorate::broker
