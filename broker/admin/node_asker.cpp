#include "broker/admin/node_asker.h"

#include <algorithm>
#include <array>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kContactEvery{250};
constexpr const char* kNodeTimedOut = "the request timed out";

// Outlives whoever waits: an answer may come when nobody does any more.
struct Gathered {
    std::mutex mutex;
    std::condition_variable changed;
    std::vector<NodeAnswer> answers;  // guarded by mutex, as is
    std::set<std::size_t> missing;    // indexes of answers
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

std::vector<NodeAnswer> NodeAsker::ask(const std::vector<NodeId>& nodes,
                                       const v1::NodeQuestion& question) const {
    const std::string bytes = question.SerializeAsString();
    std::vector<std::pair<NodeId, std::string>> questions;
    questions.reserve(nodes.size());
    for (const NodeId node : nodes)
        questions.emplace_back(node, bytes);
    return ask_each(questions);
}

std::vector<NodeAnswer> NodeAsker::ask_each(
    const std::vector<std::pair<NodeId, std::string>>& questions) const {
    const auto gathered = std::make_shared<Gathered>();
    for (const auto& [node, bytes] : questions) {
        gathered->missing.insert(gathered->answers.size());
        gathered->answers.push_back({node, Error{ErrorCode::Unavailable, kNodeTimedOut}});
    }
    const auto settle = [gathered](std::size_t at, Result<std::string> answer) {
        const std::lock_guard lock(gathered->mutex);
        if (gathered->missing.erase(at) == 0) return;
        gathered->answers[at].bytes = without_grpc_text(std::move(answer));
        if (gathered->missing.empty()) gathered->changed.notify_all();
    };
    for (std::size_t at = 0; at < questions.size(); ++at) {
        door_.ask(questions[at].first, questions[at].second,
                  [settle, at](Result<std::string> answer) { settle(at, std::move(answer)); });
    }
    std::unique_lock lock(gathered->mutex);
    const auto deadline = std::chrono::steady_clock::now() + within_;
    while (!gathered->changed.wait_for(lock, kContactEvery, [&] {
        return gathered->missing.empty();
    }) && std::chrono::steady_clock::now() < deadline) {
        if (!door_.unreachable) continue;
        // A node that fell silent just before the question would hold up the whole answer.
        const std::set<std::size_t> missing = gathered->missing;
        lock.unlock();
        for (const std::size_t at : missing) {
            if (std::string why = door_.unreachable(questions[at].first); !why.empty())
                settle(at, Error{ErrorCode::Unavailable, std::move(why)});
        }
        lock.lock();
    }
    std::vector<NodeAnswer> answers = gathered->answers;
    lock.unlock();
    for (NodeAnswer& each : answers) {
        if (!door_.certificate_fault || !may_be_tls_failure(each.bytes)) continue;
        if (std::string why = door_.certificate_fault(each.node); !why.empty())
            each.bytes = Error{ErrorCode::Unavailable, std::move(why)};
    }
    return answers;
}

}  // namespace quorate::broker
