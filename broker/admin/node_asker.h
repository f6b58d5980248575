// Asks the brokers of all nodes the same, for an answer about the whole cluster.
//
// Thread: one of gRPC's, which waits. Owner: the administration service.
// Errors: by node: Unavailable when it does not answer in time.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/runtime/cluster.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class NodeQuestion;
}

namespace quorate::broker {

// To the brokers of the cluster, this one among them: see Cluster::ask_broker.
struct NodeDoor {
    std::function<std::vector<NodeId>()> running;
    std::function<void(NodeId, std::string question, cluster::BrokerReply)> ask;
    // Why no answer of a node is to be expected; empty: one is. May be null.
    std::function<std::string(NodeId)> unreachable{};
    // Which certificate keeps this node from connecting to it; empty: none. Blocks. May be null.
    std::function<std::string(NodeId)> certificate_fault{};
};

// What a node has answered, as a message of this type.
template <typename Part>
[[nodiscard]] Status read_answer(const Result<std::string>& answer, Part& out) {
    if (!answer.ok()) return answer.error();
    if (out.ParseFromString(*answer)) return {};
    return Error{ErrorCode::Corrupt, "a node sent an invalid response"};
}

struct NodeAnswer {
    NodeId node;
    Result<std::string> bytes;

    // False: the node did not answer, or not with such a message.
    template <typename Part>
    [[nodiscard]] bool read(Part& out) const {
        return read_answer(bytes, out).ok();
    }
};

class NodeAsker {
  public:
    // The links give up earlier.
    static constexpr std::chrono::seconds kWithin{8};

    explicit NodeAsker(NodeDoor door, std::chrono::milliseconds within = kWithin)
        : door_(std::move(door)), within_(within) {}

    [[nodiscard]] std::vector<NodeId> running() const { return door_.running(); }
    // All at the same time; answers in the order of `nodes`.
    [[nodiscard]] std::vector<NodeAnswer> ask(const std::vector<NodeId>& nodes,
                                              const v1::NodeQuestion& question) const;
    // The same with a serialized question of its own for each node.
    [[nodiscard]] std::vector<NodeAnswer> ask_each(
        const std::vector<std::pair<NodeId, std::string>>& questions) const;
    [[nodiscard]] std::vector<NodeAnswer> ask_all(const v1::NodeQuestion& question) const {
        return ask(running(), question);
    }

  private:
    const NodeDoor door_;
    const std::chrono::milliseconds within_;
};

}  // namespace quorate::broker
