// Sends a request of broker/inspect/requests.h to the brokers of nodes, and collects their replies.
//
// Thread: one of gRPC's, which waits. Owner: the administration service.
// Errors: by node: Unavailable when it does not answer in time.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/runtime/cluster.h"
#include "cluster/runtime/node_request.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace google::protobuf {
template <typename Element>
class RepeatedPtrField;
}

namespace quorate::v1 {
class MissingNode;
class MissingPart;
}  // namespace quorate::v1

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

using MissingNodes = google::protobuf::RepeatedPtrField<v1::MissingNode>;
using MissingParts = google::protobuf::RepeatedPtrField<v1::MissingPart>;

// The nodes that a call asks, and those that it lacks.
struct Respondents {
    Respondents() = default;
    Respondents(std::vector<NodeId> nodes) : answering(std::move(nodes)) {}  // NOLINT: implicit
    // Members that do not run are missing from the start.
    Respondents(const std::vector<cluster::NodeSummary>& members);  // NOLINT: implicit

    void lose(NodeId node, Error why);
    // Unless `out` names them already.
    void name_missing(MissingNodes& out) const;
    void name_missing(MissingParts& out) const;

    std::vector<NodeId> answering;
    std::map<NodeId, Error> missing;
    Status failure;  // of the first missing node that runs, or may be running
};

template <typename Reply>
struct Answers : Respondents {
    // For a reply to which each node adds its own entries, and that has the field `missing`.
    void merge_into(Reply& reply) const {
        for (const auto& [node, part] : parts)
            reply.MergeFrom(part);
        name_missing(*reply.mutable_missing());
    }

    std::map<NodeId, Reply> parts{};
};

// Why a member that does not run, or is out of contact, has no answer.
[[nodiscard]] std::string why_absent(const cluster::NodeSummary& node);

class NodeAsker {
  public:
    // The links give up earlier.
    static constexpr std::chrono::seconds kWithin{8};

    explicit NodeAsker(NodeDoor door, std::chrono::milliseconds within = kWithin)
        : door_(std::move(door)), within_(within) {}

    [[nodiscard]] std::vector<NodeId> running() const { return door_.running(); }

    // Asks all at the same time.
    template <typename Request>
    [[nodiscard]] Answers<typename Request::Reply> ask(
        Respondents nodes, const typename Request::Question& question) const {
        Answers<typename Request::Reply> out{std::move(nodes)};
        out.parts = ask_further<Request>(out, question);
        return out;
    }
    template <typename Request>
    [[nodiscard]] Answers<typename Request::Reply> ask_all(
        const typename Request::Question& question) const {
        return ask<Request>(running(), question);
    }
    // For a call with several requests: a node that fails one is not asked the next, so a silent
    // node is waited for once.
    template <typename Request>
    [[nodiscard]] std::map<NodeId, typename Request::Reply> ask_further(
        Respondents& nodes, const typename Request::Question& question) const {
        const std::string bytes = cluster::encode_request<Request>(question);
        return collect<typename Request::Reply>(nodes, [&](NodeId) { return std::string(bytes); });
    }
    // With a question of its own for each node, which question_for(node) returns.
    template <typename Request>
    [[nodiscard]] Answers<typename Request::Reply> ask_each(Respondents nodes,
                                                            const auto& question_for) const {
        Answers<typename Request::Reply> out{std::move(nodes)};
        out.parts = collect<typename Request::Reply>(
            out, [&](NodeId node) { return cluster::encode_request<Request>(question_for(node)); });
        return out;
    }
    template <typename Request>
    [[nodiscard]] Result<typename Request::Reply> ask_one(
        NodeId node, const typename Request::Question& question) const {
        return cluster::decode_reply<typename Request::Reply>(
            exchange(node, cluster::encode_request<Request>(question)));
    }
    // Does not wait, and drops the reply.
    template <typename Request>
    void tell(NodeId node, const typename Request::Question& question) const {
        door_.ask(node, cluster::encode_request<Request>(question), [](const auto&) {});
    }

  private:
    friend class Leaders;
    using Encode = std::function<std::string(NodeId)>;

    template <typename Reply>
    std::map<NodeId, Reply> collect(Respondents& nodes, const Encode& request) const {
        std::map<NodeId, Reply> parts;
        for (const auto& [node, bytes] : exchange(nodes.answering, request)) {
            if (Result<Reply> part = cluster::decode_reply<Reply>(bytes); part.ok()) {
                parts.emplace(node, std::move(*part));
            } else {
                nodes.lose(node, part.error());
            }
        }
        return parts;
    }
    [[nodiscard]] std::map<NodeId, Result<std::string>> exchange(const std::vector<NodeId>& nodes,
                                                                 const Encode& request) const;
    [[nodiscard]] Result<std::string> exchange(NodeId node, const std::string& request) const;

    const NodeDoor door_;
    const std::chrono::milliseconds within_;
};

}  // namespace quorate::broker
