#include "broker/inspect/inspector.h"

#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/rebalance/rebalancer.h"
#include "broker/connector/kinds/kinds.h"
#include "broker/connector/runtime/manager.h"
#include "broker/inspect/client_history_reader.h"
#include "broker/inspect/client_reader.h"
#include "broker/inspect/delivery_reader.h"
#include "broker/inspect/flow_fields.h"
#include "broker/inspect/node_report.h"
#include "broker/inspect/queue_reader.h"
#include "broker/inspect/rules_trial.h"
#include "broker/inspect/shard_reader.h"
#include "broker/inspect/tenant_holdings.h"
#include "broker/inspect/topic_searcher.h"
#include "broker/inspect/tree_reader.h"
#include "broker/inspect/usage_exchange.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

// Whose session is away has no loop; its shard says what there is.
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

Result<std::string> tail_part(TraceHub& hub, const v1::TopicTailQuestion& question) {
    v1::TopicTailPart part;
    if (Status taken = hub.take(question, part); !taken.ok()) return taken.error();
    return part.SerializeAsString();
}

Result<std::string> possible_logins(FrontEnd& loop, const v1::LoginsQuestion& question) {
    auto part = on_loop(loop, Inspector::kWithin, [&loop, question] {
        v1::LoginsPart out;
        for (int i = 0; i < question.users_size(); ++i) {
            std::optional<std::string_view> tenant;
            if (i < question.tenants_size()) tenant = question.tenants(i);
            out.add_possible(can_log_in(loop.context().options, question.users(i), tenant));
        }
        return out.SerializeAsString();
    });
    if (!part) return loop_is_busy();
    return std::move(*part);
}

std::string skip(const connector::Manager& connectors, const v1::NodeQuestion& question) {
    request_skip(connectors, question.connector_skip());
    return {};
}

std::string rebalance_status(Rebalancer& rebalancer, bool stop) {
    if (stop) rebalancer.stop("an operator has stopped it");
    return rebalancer.status().SerializeAsString();
}

// It runs on the caller's thread, so it parses only what is short enough to be such a question.
bool is_for_monitor(const std::string& bytes) {
    constexpr std::size_t kMonitorQuestionBytesMax = 32;
    v1::NodeQuestion question;
    return bytes.size() <= kMonitorQuestionBytesMax && question.ParseFromString(bytes) &&
           (question.has_overview() || question.has_history() || question.has_tenant_usage());
}

}  // namespace

Inspector::Inspector(Parts parts)
    : parts_(std::move(parts)),
      loops_(parts_.loops, kWithin),
      tester_(parts_.connectors.secrets()),
      browser_(parts_.connectors.secrets(), connector::all_kinds(), {}) {}

void Inspector::stop() {
    threads_.stop();
    monitor_thread_.stop();
    tester_.stop();
    browser_.stop();
}

void Inspector::ask(std::string question, cluster::BrokerReply reply) {
    WorkPool& pool = is_for_monitor(question) ? monitor_thread_ : threads_;
    const bool taken =
        pool.submit([this, question = std::move(question), reply] { dispatch(question, reply); });
    if (!taken)
        reply(Error{ErrorCode::Unavailable, "too many concurrent admin requests; try again"});
}

void Inspector::dispatch(const std::string& bytes, const cluster::BrokerReply& reply) {
    v1::NodeQuestion question;
    if (!question.ParseFromString(bytes))
        return reply(Error{ErrorCode::InvalidArgument, "malformed admin request"});
    if (question.has_connector_browse()) return browser_.ask(question.connector_browse(), reply);
    if (question.about_case() != v1::NodeQuestion::kConnectorTest) return reply(answer(question));
    tester_.start(question.connector_test(), node_of(parts_.cluster.incarnation()), reply);
}

Result<std::string> Inspector::answer(const v1::NodeQuestion& question) {
    const NodeId self = node_of(parts_.cluster.incarnation());
    switch (question.about_case()) {
        case v1::NodeQuestion::kClients:
            return clients(question.clients());
        case v1::NodeQuestion::kClientSearch:
            return finder_.answer(question.client_search());
        case v1::NodeQuestion::kClientHistory:
            return client_history(parts_.status, question.client_history());
        case v1::NodeQuestion::kDelivery:
            return delivery_facts(parts_, question.delivery());
        case v1::NodeQuestion::kSessions:
            return sessions(question.sessions());
        case v1::NodeQuestion::kDisconnect:
            return disconnect(question.disconnect());
        case v1::NodeQuestion::kTopic:
            return topic(question.topic());
        case v1::NodeQuestion::kTrace:
            return trace(question.trace());
        case v1::NodeQuestion::kFigures:
            return figures();
        case v1::NodeQuestion::kOverview:
            return parts_.monitor.overview(parts_.own) + top_.read();
        case v1::NodeQuestion::kHistory:
            return parts_.monitor.history(question.history().after_ms());
        case v1::NodeQuestion::kDebug:
            return debug();
        case v1::NodeQuestion::kShard:
            return answer_of_shard(parts_.cluster, question.shard());
        case v1::NodeQuestion::kFirstPages:
            return first_pages(parts_.cluster, question.first_pages());
        case v1::NodeQuestion::kUpkeep:
            return answer_of_upkeep(parts_, question.upkeep());
        case v1::NodeQuestion::kSubscriptions:
            return subscriptions_on_loops(parts_.loops, self, question.subscriptions(), kWithin);
        case v1::NodeQuestion::kMemoryQueue:
            return read_memory_queue(parts_.loops, question.memory_queue(), kWithin);
        case v1::NodeQuestion::kOwn:
            return answer_of_node(parts_.cluster, parts_.own, question.own());
        case v1::NodeQuestion::kRulesTrial:
            return try_rules(parts_.loops, parts_.own, question.rules_trial());
        case v1::NodeQuestion::kConnectorStatus:
            return connector_status(parts_.connectors, self, question.connector_status().name());
        case v1::NodeQuestion::kConnectorSkip:
            return skip(parts_.connectors, question);
        case v1::NodeQuestion::kTopicLevel:
            return topic_level(parts_.cluster, question.topic_level());
        case v1::NodeQuestion::kRetainedValues:
            return retained_values(parts_.cluster, question.retained_values());
        case v1::NodeQuestion::kTopicSearch:
            return search_topics(parts_.cluster, question.topic_search());
        case v1::NodeQuestion::kTopicTail:
            return tail_part(parts_.status.traces, question.topic_tail());
        case v1::NodeQuestion::kMove:
            return move(question.move());
        case v1::NodeQuestion::kLogins:
            return possible_logins(*parts_.loops.front(), question.logins());
        case v1::NodeQuestion::kTenantUsage:
            return parts_.tenants.part();
        case v1::NodeQuestion::kTenantSubscriptions:
            return sweep_loops(parts_.loops, question.tenant_subscriptions(), kWithin);
        case v1::NodeQuestion::kRebalanceStop:
            return rebalance_status(parts_.rebalancer, question.rebalance_stop());
        case v1::NodeQuestion::kConnectorBrowse:
        case v1::NodeQuestion::kConnectorTest:  // see dispatch()
        case v1::NodeQuestion::ABOUT_NOT_SET:
            break;
    }
    return unknown_question();
}

Result<std::string> Inspector::clients(const v1::ClientPageQuestion& question) {
    v1::ClientPage page;
    page.set_loop(question.loop());
    page.set_slot(question.slot());
    const LoopVisit::Turn read = [this, question](FrontEnd& loop, uint32_t from,
                                                  v1::ClientPage& out) {
        return ClientReader(loop, parts_.listeners).read(question, from, out);
    };
    const Status visited = question.client_id().empty() ? loops_.read(question.limit(), read, page)
                                                        : loops_.find(read, page);
    if (!visited.ok()) return visited.error();
    return page.SerializeAsString();
}

Result<std::string> Inspector::sessions(const v1::SessionQuestion& question) const {
    const std::vector<std::string> ids(question.client_ids().begin(), question.client_ids().end());
    v1::ClientPage page;
    std::vector<std::string> unled;
    for (const auto& look : parts_.cluster.look().sessions(ids, question.subscriptions(), &unled))
        fill(look, *page.add_clients());
    page.mutable_unled()->Assign(unled.begin(), unled.end());
    return page.SerializeAsString();
}

Result<std::string> Inspector::disconnect(const std::string& client_id) {
    v1::ClientPage page;
    const LoopVisit::Turn end = [this, client_id](FrontEnd& loop, uint32_t from,
                                                  v1::ClientPage& out) {
        return ClientReader(loop, parts_.listeners).disconnect(client_id, from, out);
    };
    if (Status visited = loops_.find(end, page); !visited.ok()) return visited.error();
    return page.SerializeAsString();
}

Result<std::string> Inspector::topic(const std::string& name) {
    v1::TopicPart part;
    fill(parts_.cluster.look().topic(name), part);
    for (FrontEnd* loop : parts_.loops) {
        auto moved = on_loop(*loop, kWithin, [this, loop, name, part = std::move(part)]() mutable {
            ClientReader(*loop, parts_.listeners)
                .subscribers(name, cluster::NodeLook::kSubscribersMax, part);
            return std::move(part);
        });
        if (!moved) return loop_is_busy();
        part = std::move(*moved);
    }
    return part.SerializeAsString();
}

Result<std::string> Inspector::trace(const v1::TraceQuestion& question) const {
    v1::TracePart part;
    if (Status taken = parts_.status.traces.take(question, part); !taken.ok()) return taken.error();
    return part.SerializeAsString();
}

Result<std::string> Inspector::move(const v1::MoveOrder& order) {
    v1::MovePart part;
    // Read first, since a client counts until its socket has closed.
    const uint64_t connected = parts_.metrics.total(Metric::Connections);
    if (const Status obeyed = mover_.obey(order, part); !obeyed.ok()) return obeyed.error();
    const uint64_t leaving = part.disconnected() + static_cast<uint64_t>(part.picked_size());
    part.set_clients(connected - std::min(connected, leaving));
    part.set_not_ready(parts_.own.not_ready());
    return part.SerializeAsString();
}

std::string Inspector::figures() const {
    v1::NodeFigures out;
    fill(parts_.metrics, parts_.cluster.counts(), out);
    return out.SerializeAsString();
}

std::string Inspector::debug() const {
    v1::DebugPart out;
    const auto add = [&out](const char* name, std::string text) {
        v1::DebugFile& file = *out.add_files();
        file.set_name(name);
        file.set_content(std::move(text));
    };
    add("version.txt", parts_.build);
    add("metrics.txt", parts_.metrics_page());
    const Config config = parts_.own.config().config;
    add("config.yaml", config_text(config));
    // A file also has what came before this start.
    std::string log;
    if (config.log.file.empty()) {
        for (const std::string& line : parts_.own.logger->recent().lines)
            log += line + "\n";
    } else {
        log = end_of_log(config.log.file);
    }
    add("log.txt", std::move(log));
    return out.SerializeAsString();
}

}  // namespace quorate::broker
