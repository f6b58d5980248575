// What this node knows about a client and a topic: its connection, its session if the shard is led
// here, and what the ACL says. broker/admin/clients/delivery_verdict.h draws the conclusion.
//
// Thread: the inspector's. Loops and workers only copy a client's filters; they are compared here.
// Errors: InvalidArgument; Unavailable when a loop does not answer.
#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "broker/access/denial_text.h"
#include "broker/admin/clients/near_miss.h"
#include "broker/inspect/client_history_reader.h"
#include "broker/inspect/client_scan.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/session_fields.h"
#include "proto/base/hash.h"
#include "proto/mqtt/cut_text.h"
#include "proto/mqtt/topic.h"
#include "proto/sparkplug/topic.h"

namespace quorate::broker {
namespace {

using DeliveryFilters = google::protobuf::RepeatedPtrField<v1::DeliveryPart::Filter>;

constexpr std::chrono::milliseconds kDeliveryConfirmedWithin{500};

void add_delivery_filter(std::string_view filter, mqtt::QoS qos, bool no_local,
                         DeliveryFilters& out) {
    v1::DeliveryPart::Filter& added = *out.Add();
    added.set_filter(std::string(filter));
    added.set_qos(static_cast<uint32_t>(qos));
    added.set_no_local(no_local);
}

// Keeps a few that match, those that decide the outcome first; without any, a few near misses.
void keep_relevant_filters(const std::string& topic, DeliveryFilters& filters) {
    constexpr int kKept = 8;
    int comparisons_left = 1000;  // a client may have 100,000 filters
    DeliveryFilters matches;
    DeliveryFilters misses;
    for (const v1::DeliveryPart::Filter& each : filters) {
        const auto parsed = mqtt::parse_filter(each.filter());
        if (!parsed) continue;
        if (mqtt::filter_matches(parsed->filter, topic)) {
            *matches.Add() = each;
        } else if (matches.empty() && misses.size() < kKept && comparisons_left-- > 0) {
            const std::string_view why = near_miss(parsed->filter, topic);
            if (!why.empty()) (*misses.Add() = each).set_near_miss(std::string(why));
        }
    }
    const auto rank = [](const v1::DeliveryPart::Filter* each) {
        return std::tuple(!each->filter().starts_with("$share/"), each->qos(), !each->no_local());
    };
    std::stable_sort(matches.pointer_begin(), matches.pointer_end(),
                     [&rank](const auto* a, const auto* b) { return rank(a) > rank(b); });
    if (matches.size() > kKept) matches.DeleteSubrange(kKept, matches.size() - kKept);
    filters.Swap(matches.empty() ? &misses : &matches);
}

std::string deciding_rule(const AccessRules& rules, const AccessVerdict& verdict,
                          const Principal& who) {
    constexpr std::size_t kRuleBytesMax = 512;
    if (verdict.rule == nullptr && !verdict.allowed) return why_not_allowed(rules, who);
    if (verdict.rule == nullptr && who.allow_undecided)
        return "no rule denies it; the auth hook decides";
    if (verdict.rule == nullptr) return "no rule limits it";
    if (verdict.rule->of_client && verdict.allowed) return "its token allows it";
    const AccessRule& rule = *verdict.rule;
    const std::string text = mqtt::cut_text(rule.text, kRuleBytesMax);
    return readable(rule.file.empty() ? text
                                      : fmt::format("{}:{}: {}", rule.file, rule.line, text));
}

// As AccessDesk::may_receive() decides, but without its counters and audit entries.
void judge_access(const AccessDesk& desk, const AccessRules& rules, const Principal& who,
                  const std::string& topic, v1::DeliveryPart::Access& out) {
    out.set_restricted(true);
    AccessVerdict verdict = rules.decide(who, topic, kAllSubscribe);
    if (verdict.allowed && desk.guards_certificates(topic) &&
        topic.starts_with(sparkplug::kCertificatePrefix)) {
        const std::string birth = topic.substr(sparkplug::kCertificatePrefix.size());
        verdict = birth.empty() ? AccessVerdict() : rules.decide(who, birth, kAllSubscribe);
    }
    out.set_may_receive(verdict.allowed);
    out.set_receive_rule(deciding_rule(rules, verdict, who));
    // A refused subscription leaves no trace, so the likely ones are tried.
    const std::string siblings = topic.substr(0, topic.rfind('/') + 1) + "#";
    for (const std::string& filter : {topic, siblings}) {
        for (uint32_t qos = 0; qos <= 2; ++qos) {
            const AccessVerdict tried = rules.decide_subscription(
                who, filter, subscribe_kind(static_cast<mqtt::QoS>(qos), false));
            if (tried.allowed) continue;
            out.set_refused_filter(filter);
            out.set_refused_qos(qos);
            return out.set_refused_rule(deciding_rule(rules, tried, who));
        }
    }
}

struct DeliveryConnectionReader {
    void visit(FrontEnd& loop, const Client& client) {
        if (client.client_id() != request.client_id()) return;
        v1::DeliveryPart::Connection& out = *part.mutable_connection();
        out.Clear();
        ClientReader(loop, listeners).fill(client, *out.mutable_client());
        out.mutable_client()->set_user(shown_user(out.client().user()));
        out.set_window_full(client.channel().credit() == 0 && out.client().in_flight() > 0);
        out.set_output_full(!client.reads_output() ||
                            client.output_bytes() >=
                                loop.channel_context().limits.max_output_bytes);
        if (!loop.access().free(client)) {
            const AccessRules token_only;
            const AccessRules* acl = loop.access().acl_of(client);
            Principal who = client.principal();
            if (loop.access().asks_hook(client)) who.allow_undecided = true;
            judge_access(loop.access(), acl != nullptr ? *acl : token_only, who, request.topic(),
                         *out.mutable_access());
        }
        if (client.session.durable) return;
        for (const std::string& filter : client.subscriptions.filters) {
            if (const LocalSubscriber* found = loop.local().find(filter, client.slot()))
                add_delivery_filter(filter, found->qos, found->no_local, *out.mutable_filters());
        }
        for (const Client::SharedMembership& each : client.memberships())
            add_delivery_filter(each.filter, each.qos, false, *out.mutable_filters());
    }

    v1::DeliveryExplainRequest request;
    std::vector<std::string> listeners;
    v1::DeliveryPart part;
};

void read_delivery_session(const Inspector::Parts& parts, const v1::DeliveryExplainRequest& request,
                           v1::DeliveryPart& part) {
    cluster::ShardLook look =
        parts.cluster.look().shard(shard_of(request.client_id(), parts.cluster.layout().shards));
    look.ask_ahead();
    if (!look.confirmed_by(std::chrono::steady_clock::now() + kDeliveryConfirmedWithin)) return;
    const bool queue_qos0 = parts.own.config().config.mqtt.queue_qos0;
    const Status read = look.read([&](const cluster::ShardRunner& shard) {
        const auto session = shard.state().session(request.client_id());
        if (!session) return Status();
        v1::DeliveryPart::Session& out = *part.mutable_session();
        set_session_fields(cluster::look_at_session(shard, *session), *out.mutable_client());
        for (const cluster::SubscriptionView& each : shard.state().subscriptions(session->id))
            add_delivery_filter(each.filter, each.qos, each.no_local, *out.mutable_filters());
        const cluster::QueueLimits& limits = session->queue_limits;
        out.set_asleep(session->sleep_until.has_value());
        out.set_history(session->history.has_value());
        out.set_queues_qos0(queue_qos0 || limits.queue_qos0 || out.asleep());
        out.set_other_partition(limits.partitions > 1 &&
                                hash64(request.topic()) % limits.partitions != limits.partition);
        return Status();
    });
    part.set_leads_shard(read.ok());
}

// Bans, and the ACL for a session without a connection. Thread: the loop's.
void judge_absent_client(FrontEnd& loop, const v1::DeliveryExplainRequest& request,
                         v1::DeliveryPart& part) {
    Principal who;
    who.client_id = request.client_id();
    who.username = part.session().client().user();
    who.tenants = loop.context().options.tenants.get();
    if (const Tenant* own =
            who.tenants != nullptr ? who.tenants->of_client(who.client_id) : nullptr)
        who.tenant = own->mount.get();
    Identity identity;
    if (const auto& users = loop.context().options.auth; users != nullptr && !who.anonymous())
        identity = users->preview(who.username, std::nullopt, {}, {});
    who.groups = identity.groups;
    who.stored = identity.stored;
    for (const std::string& group : identity.groups)
        part.mutable_session()->mutable_client()->add_groups(readable(group));
    if (!identity.groups.empty() && identity.login)
        part.mutable_session()->mutable_client()->set_login_method(
            std::string(login_name(*identity.login)));
    const auto& bans = loop.context().options.bans;
    part.set_banned(bans != nullptr &&
                    bans->holds(who.username, who.client_id, who.peer, SystemClock().wall()));
    const AccessRules* rules = loop.access().rules_in_force();
    if (rules == nullptr || !part.has_session()) return;
    if (!loop.context().options.hook_acl_at.empty()) who.allow_undecided = true;
    judge_access(loop.access(), *rules, who, request.topic(),
                 *part.mutable_session()->mutable_access());
}

}  // namespace

Result<v1::DeliveryPart> requests::ExplainDelivery::answer(InspectedNode& node,
                                                           const Question& request) {
    if (!mqtt::valid_topic_name(request.topic()))
        return Error{ErrorCode::InvalidArgument, "expected a topic name without wildcards"};
    auto reader = std::make_unique<DeliveryConnectionReader>();
    reader->request = request;
    reader->listeners = node.listeners;
    AffectedClients only;
    only.add(AffectedClients::By::ClientId, request.client_id());
    const Result<bool> all = scan_clients(node.loops, Inspector::kWithin, only, reader);
    if (!all.ok() || !*all || node.loops.empty()) return loop_is_busy();
    read_delivery_session(node, request, reader->part);
    FrontEnd& loop = *node.loops.front();
    auto part = on_loop(loop, Inspector::kWithin, [&loop, moved = std::move(reader)] {
        judge_absent_client(loop, moved->request, moved->part);
        return std::move(moved->part);
    });
    if (!part) return loop_is_busy();
    if (part->has_connection())
        keep_relevant_filters(request.topic(), *part->mutable_connection()->mutable_filters());
    if (part->has_session())
        keep_relevant_filters(request.topic(), *part->mutable_session()->mutable_filters());
    add_client_events(node.status.client_history, request.client_id(), *part->mutable_history());
    return std::move(*part);
}

}  // namespace quorate::broker
