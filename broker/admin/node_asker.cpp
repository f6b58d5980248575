#include "broker/admin/node_asker.h"

#include <algorithm>
#include <array>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <utility>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>

#include "broker/admin/shard_walk.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kContactEvery{250};
constexpr const char* kNodeTimedOut = "the request timed out";

// Outlives whoever waits: an answer may come when nobody does any more.
struct Gathered {
    std::mutex mutex;
    std::condition_variable changed;
    std::map<NodeId, Result<std::string>> answers;  // guarded by mutex
};

// gRPC reports a failed call in its own terms, such as "failed to connect to all addresses; last
// error: UNKNOWN: ipv4:10.0.0.1:7400: Failed to connect to remote host: Connection refused".
Result<std::string> without_grpc_text(Result<std::string> answer) {
    if (answer.ok() || answer.error().code != ErrorCode::Unavailable) return answer;
    const std::string& text = answer.error().message;
    if (text.ends_with("Deadline Exceeded")) return Error{ErrorCode::Unavailable, kNodeTimedOut};
    if (text.find("failed to connect to all addresses") == std::string::npos) return answer;
    const std::size_t cause = text.rfind(": ");
    return Error{ErrorCode::Unavailable,
                 "cannot connect to the node" + (cause == text.npos ? "" : text.substr(cause))};
}

// A peer that rejects this node's certificate only closes the connection.
bool may_be_tls_failure(const Result<std::string>& answer) {
    if (answer.ok() || answer.error().code != ErrorCode::Unavailable) return false;
    constexpr std::array kSigns{"cannot connect to the node", "Socket closed", "Connection reset",
                                "Broken pipe", "Stream removed"};
    const std::string& text = answer.error().message;
    const auto has = [&text](const char* sign) { return text.find(sign) != std::string::npos; };
    return std::ranges::any_of(kSigns, has) && !has("Connection refused") && !has("timed out");
}

}  // namespace

std::string why_absent(const cluster::NodeSummary& node) {
    return node.name + (node.unreachable ? " is unreachable" : " is not running");
}

Respondents::Respondents(const std::vector<cluster::NodeSummary>& members) {
    for (const cluster::NodeSummary& each : members) {
        if (each.unreachable) {
            // It may be running, so a change that has to reach all running nodes fails.
            lose(each.node, {ErrorCode::Unavailable, why_absent(each)});
        } else if (each.running == Incarnation()) {
            missing[each.node] = {ErrorCode::Unavailable, why_absent(each)};
        } else {
            answering.push_back(each.node);
        }
    }
}

void Respondents::lose(NodeId node, Error why) {
    if (failure.ok())
        failure = Error{why.code, fmt::format("node {}: {}", node.value(), why.message)};
    std::erase(answering, node);
    missing[node] = std::move(why);
}

void Respondents::name_missing(MissingNodes& out) const {
    for (const auto& [node, why] : missing) {
        if (std::ranges::contains(out, node.value(), &v1::MissingNode::node)) continue;
        v1::MissingNode& added = *out.Add();
        added.set_node(node.value());
        added.set_why(why.message);
    }
}

void Respondents::name_missing(MissingParts& out) const {
    for (const auto& [node, why] : missing)
        ListPart{.node = node}.name_missing(why.message, out);
}

Result<std::string> NodeAsker::exchange(NodeId node, const std::string& request) const {
    return std::move(exchange(std::vector{node}, [&](NodeId) { return request; }).at(node));
}

std::map<NodeId, Result<std::string>> NodeAsker::exchange(const std::vector<NodeId>& nodes,
                                                          const Encode& request) const {
    const auto gathered = std::make_shared<Gathered>();
    const auto settle = [gathered, count = nodes.size()](NodeId node, Result<std::string> answer) {
        const std::lock_guard lock(gathered->mutex);
        gathered->answers.try_emplace(node, without_grpc_text(std::move(answer)));
        if (gathered->answers.size() == count) gathered->changed.notify_all();
    };
    for (const NodeId node : nodes)
        door_.ask(node, request(node), std::bind_front(settle, node));
    std::unique_lock lock(gathered->mutex);
    const auto deadline = std::chrono::steady_clock::now() + within_;
    const auto answered = [&](NodeId node) { return gathered->answers.contains(node); };
    while (!gathered->changed.wait_for(lock, kContactEvery, [&] {
        return std::ranges::all_of(nodes, answered);
    }) && std::chrono::steady_clock::now() < deadline) {
        if (!door_.unreachable) continue;
        // A node that fell silent just before the question would hold up the whole answer.
        std::vector<NodeId> silent = nodes;
        std::erase_if(silent, answered);
        lock.unlock();
        for (const NodeId node : silent) {
            if (std::string why = door_.unreachable(node); !why.empty())
                settle(node, Error{ErrorCode::Unavailable, std::move(why)});
        }
        lock.lock();
    }
    std::map<NodeId, Result<std::string>> answers = std::exchange(gathered->answers, {});
    lock.unlock();
    for (const NodeId node : nodes) {
        auto& answer =
            answers.try_emplace(node, Error{ErrorCode::Unavailable, kNodeTimedOut}).first->second;
        if (!door_.certificate_fault || !may_be_tls_failure(answer)) continue;
        if (std::string why = door_.certificate_fault(node); !why.empty())
            answer = Error{ErrorCode::Unavailable, std::move(why)};
    }
    return answers;
}

}  // namespace quorate::broker
