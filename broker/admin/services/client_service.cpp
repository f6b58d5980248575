#include "broker/admin/services/client_service.h"

#include <algorithm>

#include <quorate/v1/diagnostics.grpc.pb.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/clients/client_search.h"
#include "broker/admin/clients/delivery_verdict.h"
#include "broker/inspect/requests.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr int kClientEventsMax = 50;

// Each node's events are the newest first already, which decides within a millisecond.
void merge_client_events(NodeId node, const v1::ClientHistoryReply& part,
                         v1::ClientHistoryReply& all) {
    auto& events = *all.mutable_events();
    for (const v1::ClientEvent& each : part.events())
        (*events.Add() = each).set_node(node.value());
    std::stable_sort(events.pointer_begin(), events.pointer_end(),
                     [](const auto* a, const auto* b) { return a->at() > b->at(); });
    if (events.size() > kClientEventsMax)
        events.DeleteSubrange(kClientEventsMax, events.size() - kClientEventsMax);
}

v1::DeliveryPart gather_delivery_facts(const NodeAsker& asker, Respondents& nodes,
                                       const v1::DeliveryExplainRequest& request) {
    v1::DeliveryPart facts;
    std::map<uint32_t, v1::DeliveryPart::Connection> connections;
    for (const auto& [node, part] : asker.ask_further<requests::ExplainDelivery>(nodes, request)) {
        if (part.has_connection())
            (connections[node.value()] = part.connection())
                .mutable_client()
                ->set_node(node.value());
        if (part.leads_shard()) facts.set_leads_shard(true);
        if (part.has_session()) *facts.mutable_session() = part.session();
        if (part.banned()) facts.set_banned(true);
        merge_client_events(node, part.history(), *facts.mutable_history());
    }
    // A node that was cut off may hold a connection whose session has moved or ended.
    const auto valid = facts.leads_shard() ? connections.find(facts.session().client().node())
                                           : connections.begin();
    if (valid != connections.end()) *facts.mutable_connection() = valid->second;
    return facts;
}

std::map<std::string, uint32_t> shared_members(const NodeAsker& asker, Respondents& nodes,
                                               const v1::DeliveryPart& facts,
                                               const std::string& topic) {
    const auto shared = [](const v1::DeliveryPart::Filter& each) {
        return each.near_miss().empty() && each.filter().starts_with("$share/");
    };
    std::map<std::string, uint32_t> members;
    if (std::ranges::none_of(facts.connection().filters(), shared) &&
        std::ranges::none_of(facts.session().filters(), shared))
        return members;
    for (const auto& [node, part] : asker.ask_further<requests::ExplainTopic>(nodes, topic)) {
        for (const v1::TopicGroup& group : part.groups())
            members["$share/" + group.name()] = group.members();
    }
    return members;
}

grpc::Status check_client_id(const std::string& client_id) {
    if (!client_id.empty() && client_id.size() <= UINT16_MAX) return grpc::Status::OK;
    return {grpc::StatusCode::INVALID_ARGUMENT, "expected a client ID of 1 to 65535 bytes"};
}

class ClientService final : public v1::Clients::Service {
  public:
    explicit ClientService(const AdminTarget& target) : target_(target) {}

    grpc::Status ClientSearch(grpc::ServerContext*, const v1::ClientSearchRequest* request,
                              v1::ClientSearchReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const Status searched = search_clients(target_.nodes, *summary, *request, *reply);
        return status_of(searched);
    }

    grpc::Status ClientHistory(grpc::ServerContext*, const v1::ClientShowRequest* request,
                               v1::ClientHistoryReply* reply) override {
        if (grpc::Status valid = check_client_id(request->client_id()); !valid.ok()) return valid;
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const auto answers =
            NodeAsker(target_.nodes)
                .ask<requests::ListClientEvents>(chosen(*summary, ""), request->client_id());
        for (const auto& [node, part] : answers.parts)
            merge_client_events(node, part, *reply);
        answers.name_missing(*reply->mutable_missing());
        return grpc::Status::OK;
    }

    grpc::Status DeliveryExplain(grpc::ServerContext*, const v1::DeliveryExplainRequest* request,
                                 v1::DeliveryExplainReply* reply) override {
        if (grpc::Status valid = check_client_id(request->client_id()); !valid.ok()) return valid;
        if (!mqtt::valid_topic_name(request->topic()))
            return {grpc::StatusCode::INVALID_ARGUMENT, "expected a topic name without wildcards"};
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const NodeAsker asker(target_.nodes);
        Respondents nodes(chosen(*summary, ""));
        const v1::DeliveryPart facts = gather_delivery_facts(asker, nodes, *request);
        DeliveryRoute route;
        route.members = shared_members(asker, nodes, facts, request->topic());
        const cluster::GroupSummary* owner =
            group_of_shard(*summary, cluster::shard_of_topic(request->topic(), target_.layout));
        route.topic_has_leader = owner != nullptr && owner->leader != NodeId() &&
                                 owner->has_quorum() && !nodes.missing.contains(owner->leader);
        judge_delivery(facts, route, *reply);
        nodes.name_missing(*reply->mutable_missing());
        return grpc::Status::OK;
    }

  private:
    const AdminTarget& target_;
};

}  // namespace

AdminService make_client_service(const AdminTarget& target) {
    return make_admin_service<v1::Clients, ClientService>(target);
}

}  // namespace quorate::broker
