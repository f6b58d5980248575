#include "broker/admin/client_views.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string_view>

#include <grpcpp/grpcpp.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/inspect/requests.h"
#include "proto/base/number.h"

namespace quorate::broker {
namespace {

// The clients that the nodes have answered with, each with its node.
std::vector<v1::Client> clients_in(Answers<v1::ClientPage> answers, MissingNodes& missing) {
    answers.name_missing(missing);
    std::vector<v1::Client> out;
    for (auto& [node, page] : answers.parts) {
        for (v1::Client& client : *page.mutable_clients())
            out.emplace_back(std::move(client)).set_node(node.value());
    }
    return out;
}

// A cursor is "NODE.LOOP.SLOT", and a place within a node "LOOP.SLOT".
template <std::size_t Count>
std::optional<std::array<uint32_t, Count>> dotted_numbers(std::string_view text) {
    std::array<uint32_t, Count> out{};
    for (uint32_t& each : out) {
        const std::size_t end = &each == &out.back() ? text.size() : text.find('.');
        const auto number = parse_number<uint32_t>(text.substr(0, end));
        if (!number || end == std::string_view::npos) return std::nullopt;
        each = *number;
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return out;
}

grpc::Status unknown(const std::string& client_id, const char* what, const MissingNodes& missing) {
    const std::string text = fmt::format("client \"{}\" {}", client_id, what);
    if (missing.empty()) return {grpc::StatusCode::NOT_FOUND, text};
    return {grpc::StatusCode::UNAVAILABLE,
            fmt::format("{} on the nodes that responded, but node {} did not respond: {}", text,
                        missing[0].node(), missing[0].why())};
}

}  // namespace

void add_session_fields(const v1::Client& session, v1::Client& out) {
    out.set_durable(session.durable());
    out.set_expiry_seconds(session.expiry_seconds());
    if (!session.durable()) return;
    out.set_queued(session.queued());
    out.set_queued_bytes(session.queued_bytes());
    out.set_subscriptions(session.subscriptions());
    *out.mutable_subscribed() = session.subscribed();
    out.set_queue_policy(session.queue_policy());
    out.set_queue_messages_max(session.queue_messages_max());
    out.set_queue_bytes_max(session.queue_bytes_max());
    out.set_dropped(out.dropped() + session.dropped());  // the loop counts QoS 0
    out.set_evicted(session.evicted());
    out.set_pace_delay_ms(session.pace_delay_ms());
}

grpc::Status ClientViews::list(const v1::ClientListRequest& request, NodeId node,
                               const Sink& sink) const {
    const auto from = dotted_numbers<3>(request.after().empty() ? "0.0.0" : request.after());
    if (!from) {
        return {grpc::StatusCode::INVALID_ARGUMENT,
                "invalid --after: expected the `next` value of an earlier reply"};
    }
    const auto [first, loop, slot] = *from;
    std::vector<NodeId> left = nodes_.running();
    std::erase_if(left, [&](NodeId each) {
        return (node != NodeId() && each != node) || each.value() < first;
    });
    ShardWalk walk(0, request.limit(), left);
    if (!walk.ended() && walk.part().node == NodeId(first))
        walk.advance(fmt::format("{}.{}", loop, slot));
    while (walk.goes_on()) {
        v1::ClientListReply reply;
        add_page(request, walk, reply);
        if (!walk.ended())
            reply.set_next(fmt::format("{}.{}", walk.part().node.value(),
                                       walk.after().empty() ? "0.0" : walk.after()));
        const bool says = !walk.goes_on() || reply.clients_size() > 0 || reply.missing_size() > 0;
        if (says && !sink(reply)) return cancelled();
    }
    return grpc::Status::OK;
}

void ClientViews::add_page(const v1::ClientListRequest& request, ShardWalk& walk,
                           v1::ClientListReply& reply) const {
    v1::ClientPageQuestion question;
    *question.mutable_only() = request.only();
    question.mutable_only()->set_client_id(
        stored_id_pattern(request.only().tenant(), request.only().client_id()));
    const auto [loop, slot] = dotted_numbers<2>(walk.after()).value_or(std::array{0U, 0U});
    question.set_loop(loop);
    question.set_slot(slot);
    question.set_limit(walk.room() == 0 ? kPage : std::min(walk.room(), kPage));
    auto answers = nodes_.ask<requests::ListClients>(std::vector{walk.part().node}, question);
    std::string next;
    for (const auto& [node, page] : answers.parts) {
        if (!page.end()) next = fmt::format("{}.{}", page.loop(), page.slot());
    }
    for (v1::Client& client : clients_in(std::move(answers), *reply.mutable_missing()))
        *reply.add_clients() = std::move(client);
    complete(reply);
    const uint64_t queued_min = request.only().queued_min();

    auto& clients = *reply.mutable_clients();
    clients.erase(
        std::remove_if(clients.begin(), clients.end(),
                       [&](const v1::Client& each) { return each.queued() < queued_min; }),
        clients.end());
    walk.advance(std::move(next), clients.size());
}

void ClientViews::complete(v1::ClientListReply& reply) const {
    v1::SessionQuestion question;
    std::map<std::string_view, v1::Client*> durable;
    for (v1::Client& client : *reply.mutable_clients()) {
        if (!client.durable()) continue;
        question.add_client_ids(client.client_id());
        durable.emplace(client.client_id(), &client);
    }
    if (durable.empty()) return;
    for (const v1::Client& session :
         clients_in(nodes_.ask_all<requests::FindSessions>(question), *reply.mutable_missing())) {
        const auto found = durable.find(session.client_id());
        if (found != durable.end()) add_session_fields(session, *found->second);
    }
}

grpc::Status ClientViews::show(const std::string& client_id, v1::ClientShowReply& reply) const {
    v1::ClientPageQuestion connected;
    connected.set_client_id(client_id);
    v1::SessionQuestion session;
    session.add_client_ids(client_id);
    session.set_subscriptions(true);
    MissingNodes& missing = *reply.mutable_missing();
    for (const v1::Client& found :
         clients_in(nodes_.ask_all<requests::ListClients>(connected), missing)) {
        if (found.node() != reply.client().node()) *reply.mutable_client() = found;
    }
    for (const v1::Client& found :
         clients_in(nodes_.ask_all<requests::FindSessions>(session), missing)) {
        v1::Client& client = *reply.mutable_client();
        if (client.client_id().empty()) {
            client = found;
            client.set_node(0);  // it is away; that was the node of its shard
        } else {
            add_session_fields(found, client);
        }
    }
    if (reply.has_client()) return grpc::Status::OK;
    return unknown(client_id, "is not connected and has no session", reply.missing());
}

grpc::Status ClientViews::disconnect(const v1::ClientDisconnectRequest& request,
                                     v1::ClientDisconnectReply& reply) const {
    const std::string& client_id = request.client_id();
    v1::ClientPageQuestion connected;
    connected.set_client_id(client_id);
    // A question for clients without a name would be one for all.
    auto answers = request.dry_run() && !client_id.empty()
                       ? nodes_.ask_all<requests::ListClients>(connected)
                       : nodes_.ask_all<requests::Disconnect>(client_id);
    MissingNodes missing;
    for (const v1::Client& found : clients_in(std::move(answers), missing))
        reply.set_node(found.node());
    if (reply.node() != 0) return grpc::Status::OK;
    return unknown(client_id, "is not connected", missing);
}

}  // namespace quorate::broker
