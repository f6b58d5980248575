#include "broker/admin/admin_answers.h"

#include <algorithm>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "proto/base/number.h"

namespace quorate::broker {
namespace {

using cluster::ClusterSummary;
using cluster::GroupSummary;
using cluster::MetaCode;
using cluster::NodeOrder;
using cluster::NodeSummary;

}  // namespace

grpc::Status status_of(const Status& status) {
    return status.ok() ? grpc::Status::OK : status_of(status.error());
}

grpc::Status status_of(const Error& error) {
    switch (error.code) {
        case ErrorCode::InvalidArgument:
            return {grpc::StatusCode::INVALID_ARGUMENT, error.message};
        case ErrorCode::NotFound:
            return {grpc::StatusCode::NOT_FOUND, error.message};
        case ErrorCode::NotAuthorized:
            return {grpc::StatusCode::PERMISSION_DENIED, error.message};
        case ErrorCode::AlreadyExists:
            return {grpc::StatusCode::ALREADY_EXISTS, error.message};
        default:
            return {grpc::StatusCode::UNAVAILABLE, error.message};
    }
}

grpc::Status status_of(MetaCode code, const NodeOrder& order) {
    using enum grpc::StatusCode;
    const std::string node = fmt::format("node {}", order.node.value());
    switch (code) {
        case MetaCode::Applied:
            return grpc::Status::OK;
        case MetaCode::NotFound:
            return not_found("node", std::to_string(order.node.value()));
        case MetaCode::Running:
            return {FAILED_PRECONDITION,
                    node + " is running; only a node that is down can be forgotten"};
        case MetaCode::Holds:
            return {
                FAILED_PRECONDITION,
                node + " still holds replicas; it can be forgotten once it is replaced or removed"};
        case MetaCode::LastNode:
            return {FAILED_PRECONDITION,
                    node + " is the last node serving clients; add or undrain another one first"};
        case MetaCode::TooFew:
            return {FAILED_PRECONDITION,
                    "cannot remove " + node +
                        ": too few nodes would be left running to hold all replicas of each "
                        "shard. Add a node or start the stopped ones first, or pass --force "
                        "to accept fewer replicas"};
        default:
            return {FAILED_PRECONDITION, node + ": " + to_string(code)};
    }
}

grpc::Status not_found(const char* kind, const std::string& name) {
    return {grpc::StatusCode::NOT_FOUND, fmt::format("{} \"{:.256}\" not found", kind, name)};
}

grpc::Status cancelled() {
    return {grpc::StatusCode::CANCELLED, "the caller cancelled the request"};
}

std::vector<NodeSummary> chosen(const ClusterSummary& summary, const std::string& name) {
    const NodeSummary* named = find_node(summary, name);
    std::vector<NodeSummary> out;
    for (const NodeSummary& each : summary.nodes) {
        if (name.empty() ? each.state != cluster::NodeState::Gone : &each == named)
            out.push_back(each);
    }
    return out;
}

const GroupSummary* group_of_shard(const ClusterSummary& summary, ShardId shard) {
    const auto found =
        std::ranges::find(summary.groups, cluster::group_of(shard), &GroupSummary::group);
    return found == summary.groups.end() ? nullptr : &*found;
}

std::string until_text(std::chrono::milliseconds until) {
    if (until == std::chrono::milliseconds::max()) return "";
    return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(until.count() / 1000));
}

void fill(const ClusterSummary& from, v1::ClusterStatusReply& to) {
    to.set_cluster_id(fmt::format("{:016x}", from.cluster_id));
    to.set_answered_by(from.self.value());
    to.set_not_ready(from.not_ready);
    to.set_shards(from.shards);
    to.set_replication_factor(from.replication_factor);
    to.set_feature_level(from.feature_level);
    to.set_meta_leader(from.meta_leader.value());
    to.set_groups_leaderless(from.leaderless);
    to.set_groups_moving(from.moving);
    for (const NodeSummary& each : from.nodes) {
        if (each.state == cluster::NodeState::Gone) continue;
        to.set_nodes(to.nodes() + 1);
        if (each.running.value() != 0) to.set_nodes_running(to.nodes_running() + 1);
    }
    for (const std::string& name : cluster::unreachable_nodes(from))
        to.add_nodes_unreachable(name);
    to.set_stale(from.stale);
    for (const GroupSummary& each : from.groups) {
        if (!each.has_quorum()) to.set_groups_without_quorum(to.groups_without_quorum() + 1);
        if (each.under_replicated())
            to.set_groups_under_replicated(to.groups_under_replicated() + 1);
    }
}

void fill(const NodeSummary& from, bool stale, v1::Node& to) {
    to.set_id(from.node.value());
    to.set_name(from.name);
    to.set_address(from.address);
    to.set_state(cluster::to_string(from.state));
    to.set_running(from.running.value() != 0);
    to.set_incarnation(from.running.value());
    to.set_replicas(from.replicas);
    to.set_leads(from.leads);
    to.set_note(from.note);
    to.set_replaced_by(from.replaced_by.value());
    to.set_unreachable(from.unreachable);
    to.set_zone(from.zone);
    to.set_stale(stale);
}

void fill(const GroupSummary& from, bool stale, v1::Group& to) {
    to.set_id(from.group.value());
    to.set_name(from.name);
    to.set_leader(from.leader.value());
    for (const NodeId each : from.voters)
        to.add_voters(each.value());
    for (const NodeId each : from.learners)
        to.add_learners(each.value());
    for (const NodeId each : from.wanted)
        to.add_wanted(each.value());
    to.set_moving(from.moving);
    to.set_voters_wanted(from.voters_wanted);
    to.set_stale(stale);
}

const NodeSummary* find_node(const ClusterSummary& summary, const std::string& text) {
    const auto number = parse_number<uint32_t>(text);
    const NodeSummary* found = nullptr;
    for (const NodeSummary& each : summary.nodes) {
        if (each.node.value() == number) return &each;
        const bool taken = found != nullptr && found->state != cluster::NodeState::Gone &&
                           found->replaced_by.value() == 0;
        if (each.name == text && !taken) found = &each;
    }
    // Scripts for a single node may use the name that such a node has without node.name.
    if (found == nullptr && text == "node-1" && summary.nodes.size() == 1)
        return &summary.nodes.front();
    return found;
}

grpc::Status change_status(const Status& made) {
    if (made.ok()) return grpc::Status::OK;
    const auto& [code, message] = made.error();
    if (code == ErrorCode::Stale) return {grpc::StatusCode::ABORTED, message};
    if (code == ErrorCode::LimitExceeded) return {grpc::StatusCode::FAILED_PRECONDITION, message};
    return status_of(made.error());
}

grpc::Status change_status(const char* kind, const std::string& name,
                           const Result<cluster::MetaCode>& code) {
    if (!code.ok()) return change_status(code.error());
    if (*code == cluster::MetaCode::Applied) return grpc::Status::OK;
    if (*code == cluster::MetaCode::NotFound) return not_found(kind, name);
    return {grpc::StatusCode::FAILED_PRECONDITION,
            fmt::format("cannot change {} \"{}\": {}", kind, name, to_string(*code))};
}

}  // namespace quorate::broker
