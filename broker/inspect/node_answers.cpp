// Handlers of requests about this node's clients and figures, and those that only pass a request
// on.

#include <utility>

#include <fmt/format.h>

#include "broker/admin/rebalance/rebalancer.h"
#include "broker/inspect/client_reader.h"
#include "broker/inspect/connector_reader.h"
#include "broker/inspect/flow_fields.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/node_report.h"
#include "broker/inspect/tenant_holdings.h"
#include "broker/inspect/usage_exchange.h"

namespace quorate::broker {
namespace {

// An offline client is on no loop, so its shard's view describes it.
void fill(const cluster::SessionLook& look, v1::Client& out) {
    const cluster::SessionView& session = look.session;
    out.set_client_id(session.client_id);
    out.set_user(session.identity);
    out.set_tenant(std::string(session.tenant()));
    out.set_durable(session.durable);
    out.set_expiry_seconds(session.expiry_s);
    out.set_subscriptions(session.subscriptions);
    out.set_queued(session.queued);
    out.set_queued_bytes(session.queued_bytes);
    set_session_flow(look, out);
    for (const cluster::HeldSubscription& each : look.subscriptions) {
        v1::ClientSubscription& added = *out.add_subscribed();
        added.set_filter(each.filter);
        added.set_qos(static_cast<uint32_t>(each.qos));
    }
}

void add_route(const std::string& to, v1::TopicPart& out) {
    out.add_routes()->set_to(to);
}

void fill(const cluster::TopicLook& look, v1::TopicPart& out) {
    out.set_shard(look.shard.value());
    if (look.owner) {
        out.set_owner(true);
        out.set_retained(look.owner->retained_bytes.has_value());
        out.set_retained_bytes(look.owner->retained_bytes.value_or(0));
        const cluster::Destinations& to = look.owner->destinations;
        // A single node leads to its loops by themselves.
        if (to.loops != 0 && to.nodes.empty()) add_route("node", out);
        for (const Incarnation node : to.nodes)
            add_route(fmt::format("node-{}", node_of(node).value()), out);
        for (const cluster::ShardRoute& shard : to.shards)
            add_route(fmt::format("shard-{}", shard.shard.value()), out);
        for (const cluster::GroupRoute& group : to.groups)
            add_route("$share/" + group.group, out);
    }
    for (const cluster::TopicSubscriber& each : look.subscribers) {
        v1::TopicSubscriber& added = *out.add_subscribers();
        added.set_client_id(each.client_id);
        added.set_filter(each.filter);
        added.set_qos(static_cast<uint32_t>(each.qos));
        added.set_node(node_of(each.connected).value());
        added.set_durable(true);
    }
    out.set_subscribers_more(look.subscribers_more);
    for (const cluster::TopicGroup& each : look.groups) {
        v1::TopicGroup& added = each.is_part ? *out.add_group_parts() : *out.add_groups();
        added.set_name(each.name);
        added.set_members(each.members);
        added.set_queued(each.queued);
    }
}

}  // namespace

Result<v1::TopicTailPart> requests::TailTopics::answer(InspectedNode& node,
                                                       const Question& question) {
    v1::TopicTailPart part;
    if (Status taken = node.status.traces.take(question, part); !taken.ok()) return taken.error();
    return part;
}

Result<v1::LoginsPart> requests::CheckLogins::answer(InspectedNode& node,
                                                     const Question& question) {
    FrontEnd& loop = *node.loops.front();
    auto part = on_loop(loop, Inspector::kWithin, [&loop, question] {
        v1::LoginsPart out;
        for (int i = 0; i < question.users_size(); ++i) {
            std::optional<std::string_view> tenant;
            if (i < question.tenants_size()) tenant = question.tenants(i);
            out.add_possible(can_log_in(loop.context().options, question.users(i), tenant));
        }
        return out;
    });
    if (!part) return loop_is_busy();
    return std::move(*part);
}

Result<v1::RebalanceReply> requests::ReportRebalance::answer(InspectedNode& node,
                                                             const bool& stop) {
    if (stop) node.rebalancer.stop("an operator has stopped it");
    return node.rebalancer.status();
}

Result<v1::OverviewPart> requests::ReportOverview::answer(InspectedNode& node, const Nothing&) {
    v1::OverviewPart part = node.monitor.overview(node.own);
    *part.mutable_top() = node.top.read();
    return part;
}

Result<v1::HistoryPart> requests::ReportSamples::answer(InspectedNode& node,
                                                        const Question& question) {
    return node.monitor.history(question.after_ms());
}

Result<v1::TenantUsagePart> requests::ReportTenantUsage::answer(InspectedNode& node,
                                                                const Nothing&) {
    return node.tenants.part(0);
}

Result<v1::TenantUsagePart> requests::ReportUsageChanges::answer(
    InspectedNode& node, const v1::UsageChangesQuestion& question) {
    return node.tenants.part(question.since());
}

Result<v1::TenantSweepPart> requests::SweepTenantLoops::answer(InspectedNode& node,
                                                               const Question& question) {
    return sweep_loops(node.loops, question, Inspector::kWithin);
}

Result<v1::ClientSearchPart> requests::SearchClients::answer(InspectedNode& node,
                                                             const Question& question) {
    return node.finder.answer(question);
}

Result<v1::ConnectorStatusPart> requests::ReportConnectors::answer(InspectedNode& node,
                                                                   const Question& question) {
    return connector_status(node.connectors, node.id, question.name());
}

Result<cluster::Nothing> requests::SkipConnectorHead::answer(InspectedNode& node,
                                                             const Question& question) {
    request_skip(node.connectors, question);
    return Nothing();
}

void requests::TestConnector::answer(InspectedNode& node, const std::string& text,
                                     const cluster::ReplyTo<Reply>& reply) {
    node.tester.start(text, node.id, reply);
}

void requests::BrowseConnector::answer(InspectedNode& node, const Question& question,
                                       const cluster::ReplyTo<Reply>& reply) {
    node.browser.ask(question, reply);
}

Result<v1::ClientPage> requests::ListClients::answer(InspectedNode& node,
                                                     const Question& question) {
    v1::ClientPage page;
    page.set_loop(question.loop());
    page.set_slot(question.slot());
    const LoopVisit::Turn read = [&node, question](FrontEnd& loop, uint32_t from,
                                                   v1::ClientPage& out) {
        return ClientReader(loop, node.listeners).read(question, from, out);
    };
    const Status visited = question.client_id().empty()
                               ? node.visit.read(question.limit(), read, page)
                               : node.visit.find(read, page);
    if (!visited.ok()) return visited.error();
    return page;
}

Result<v1::ClientPage> requests::FindSessions::answer(InspectedNode& node,
                                                      const Question& question) {
    const std::vector<std::string> ids(question.client_ids().begin(), question.client_ids().end());
    v1::ClientPage page;
    std::vector<std::string> unled;
    for (const auto& look : node.cluster.look().sessions(ids, question.subscriptions(), &unled))
        fill(look, *page.add_clients());
    page.mutable_unled()->Assign(unled.begin(), unled.end());
    return page;
}

Result<v1::ClientPage> requests::Disconnect::answer(InspectedNode& node,
                                                    const std::string& client_id) {
    v1::ClientPage page;
    const LoopVisit::Turn end = [&node, client_id](FrontEnd& loop, uint32_t from,
                                                   v1::ClientPage& out) {
        return ClientReader(loop, node.listeners).disconnect(client_id, from, out);
    };
    if (Status visited = node.visit.find(end, page); !visited.ok()) return visited.error();
    return page;
}

Result<v1::TopicPart> requests::ExplainTopic::answer(InspectedNode& node, const std::string& name) {
    v1::TopicPart part;
    fill(node.cluster.look().topic(name), part);
    for (FrontEnd* loop : node.loops) {
        auto moved = on_loop(*loop, Inspector::kWithin,
                             [&node, loop, name, part = std::move(part)]() mutable {
                                 ClientReader(*loop, node.listeners)
                                     .subscribers(name, cluster::NodeLook::kSubscribersMax, part);
                                 return std::move(part);
                             });
        if (!moved) return loop_is_busy();
        part = std::move(*moved);
    }
    return part;
}

Result<v1::TracePart> requests::TailTrace::answer(InspectedNode& node, const Question& question) {
    v1::TracePart part;
    if (Status taken = node.status.traces.take(question, part); !taken.ok()) return taken.error();
    return part;
}

Result<v1::MovePart> requests::MoveClients::answer(InspectedNode& node, const Question& order) {
    v1::MovePart part;
    // Read first, since a client counts until its socket has closed.
    const uint64_t connected = node.metrics.total(Metric::Connections);
    if (const Status obeyed = node.mover.obey(order, part); !obeyed.ok()) return obeyed.error();
    const uint64_t leaving = part.disconnected() + static_cast<uint64_t>(part.picked_size());
    part.set_clients(connected - std::min(connected, leaving));
    part.set_not_ready(node.own.not_ready());
    return part;
}

Result<v1::NodeFigures> requests::ReportFigures::answer(InspectedNode& node, const Nothing&) {
    v1::NodeFigures out;
    fill(node.metrics, node.cluster.counts(), out);
    return out;
}

Result<v1::DebugPart> requests::CollectDebugFiles::answer(InspectedNode& node, const Nothing&) {
    v1::DebugPart out;
    const auto add = [&out](const char* name, std::string text) {
        v1::DebugFile& file = *out.add_files();
        file.set_name(name);
        file.set_content(std::move(text));
    };
    add("version.txt", node.build);
    add("metrics.txt", node.metrics_page());
    const Config config = node.own.config().config;
    add("config.yaml", config_text(config));
    // A file also has what came before this start.
    std::string log;
    if (config.log.file.empty()) {
        for (const std::string& line : node.own.logger->recent().lines)
            log += line + "\n";
    } else {
        log = end_of_log(config.log.file);
    }
    add("log.txt", std::move(log));
    return out;
}

}  // namespace quorate::broker
