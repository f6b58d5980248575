#include "broker/admin/services/browse_calls.h"

#include <algorithm>
#include <random>

#include <grpcpp/server_context.h>
#include <quorate/v1/connectors.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/services/connector_choice.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

// Random, since other nodes and earlier incarnations ask the same node.
uint64_t new_browse_id() {
    std::random_device source;
    return std::uniform_int_distribution<uint64_t>()(source);
}

grpc::Status failed_browse(const std::string& node, const Error& error) {
    if (error.code != ErrorCode::InvalidArgument) {
        return {grpc::StatusCode::UNAVAILABLE,
                fmt::format("node {} could not browse: {:.1500}", node, error.message)};
    }
    return {grpc::StatusCode::INVALID_ARGUMENT,
            fmt::format("on node {}: {:.1500}", node, error.message)};
}

}  // namespace

grpc::Status BrowseCalls::browse(const grpc::ServerContext& context, const ConnectorEntry& entry,
                                 const v1::ConnectorBrowseRequest& request,
                                 v1::ConnectorBrowseReply& reply) {
    // A node that cannot read a stored definition leaves the verdict to the one that runs it.
    if (!entry.why_not_browsable.empty()) {
        return {grpc::StatusCode::INVALID_ARGUMENT,
                fmt::format("connector {} is of the kind {}; {}", entry.name, entry.kind,
                            entry.why_not_browsable)};
    }
    const auto summary = target_.membership.summary();
    if (!summary.ok()) return status_of(summary.error());
    const std::vector<std::string> placed = target_.definitions.connectors().placement(entry);
    const std::vector<cluster::NodeSummary> members = chosen(*summary, "");
    const auto node = std::ranges::find_if(members, [&placed](const cluster::NodeSummary& each) {
        return each.replaced_by == NodeId() && std::ranges::count(placed, each.name) > 0;
    });
    if (node == members.end()) {
        return {grpc::StatusCode::FAILED_PRECONDITION,
                fmt::format("no node may run connector {}: {}", entry.name, why_unplaced(entry))};
    }
    v1::ConnectorBrowseQuestion asked;
    asked.set_id(new_browse_id());
    asked.set_text(entry.text);
    asked.set_from(request.from());
    asked.set_depth(request.depth());
    grpc::Status status =
        calls_.run(context, [&] { return await_listing(context, *node, asked, reply); });
    reply.set_name(entry.name);
    reply.set_kind(entry.kind);
    reply.set_node(node->node.value());
    return status;
}

grpc::Status BrowseCalls::await_listing(const grpc::ServerContext& context,
                                        const cluster::NodeSummary& node,
                                        v1::ConnectorBrowseQuestion& question,
                                        v1::ConnectorBrowseReply& reply) const {
    const auto end_by = std::chrono::steady_clock::now() + kWithin;
    Error error{ErrorCode::Unavailable, fmt::format("no result within {} s", kWithin.count())};
    while (!context.IsCancelled() && std::chrono::steady_clock::now() < end_by) {
        auto part = nodes_.ask_one<requests::BrowseConnector>(node.node, question);
        if (!part.ok()) {
            error = part.error();
            break;
        }
        if (!part->failure().empty()) {
            return {grpc::StatusCode::FAILED_PRECONDITION,
                    fmt::format("browsing failed on node {}: {}", node.name, part->failure())};
        }
        reply.Swap(part->mutable_reply());
        if (part->done()) return grpc::Status::OK;
        question.clear_text();
    }
    // Frees a session of the far side at once. If this is lost, the node gives up by itself.
    question.clear_text();
    question.set_cancel(true);
    nodes_.tell<requests::BrowseConnector>(node.node, question);
    return context.IsCancelled() ? cancelled() : failed_browse(node.name, error);
}

}  // namespace quorate::broker
