#include "broker/frontend/outcome_tracer.h"

#include <algorithm>
#include <bit>
#include <utility>

#include <fmt/format.h>

#include "broker/content/content_rules.h"
#include "broker/frontend/access_desk.h"
#include "broker/frontend/end_reason.h"
#include "broker/frontend/limit_events.h"
#include "broker/tracing/trace_outcome.h"

namespace quorate::broker {
namespace {

constexpr const char* kSentBefore = "a QoS 2 message with this packet ID was accepted before";

const char* filter_refusal(mqtt::ReasonCode reason) {
    switch (reason) {
        case mqtt::ReasonCode::SharedSubscriptionsNotSupported:
            return "shared subscriptions are disabled; see mqtt.shared";
        case mqtt::ReasonCode::WildcardSubscriptionsNotSupported:
            return "wildcard subscriptions are disabled; see mqtt.wildcard";
        case mqtt::ReasonCode::QuotaExceeded:
            return "a limit was reached: mqtt.max_subscriptions, mqtt.max_shared_groups, memory or "
                   "disk; the node's log names it";
        case mqtt::ReasonCode::ImplementationSpecificError:
            return "no quorum answered in time; see mqtt.publish_timeout";
        default:
            return "the filter is invalid, or exceeds mqtt.max_topic_levels or "
                   "mqtt.max_topic_bytes";
    }
}

}  // namespace

TraceEvent OutcomeTracer::event_of(const Client& client, const char* what) {
    const Principal who = client.principal();
    return {.what = what, .client_id = who.client_id, .user = who.username, .peer = who.peer};
}

TraceEvent OutcomeTracer::event_of(const Client& client, const char* what,
                                   const mqtt::MessageView& message) {
    TraceEvent event = event_of(client, what);
    event.topic = message.topic;
    event.qos = message.qos;
    event.bytes = message.payload.size();
    event.properties = message.forward;
    event.retain = message.retain;
    return event;
}

void OutcomeTracer::connected(Client& client) {
    TraceEvent event = event_of(client, "connect");
    event.outcome = outcome::kAccepted;
    loop_.status.traces.note(event);
    note_will(client, outcome::kStored, "");
}

void OutcomeTracer::closed(const Client& client, const ConnectionEnd& end) {
    TraceEvent event = event_of(client, "connect");
    event.client_id = end.client_id;
    event.user = end.user;
    event.reason = end.cause.reason;
    if (end.cause.kind == CloseKind::ConnectRefused) {
        event.outcome = outcome::kRefused;
        event.why = end.cause.text;
        loop_.status.traces.note(event);
    }
    event.what = "disconnect";
    event.outcome = end_reason_text(client);
    event.why = {};
    event.detail = end.cause.text;
    loop_.status.traces.note(event);
}

void OutcomeTracer::begin_publish(const Client& client, mqtt::MessageView& message,
                                  uint64_t now_ns) {
    ruling_ = {};
    const uint8_t traces = loop_.status.traces.wanting(event_of(client, "publish", message));
    if (traces == 0) return;
    // The stamp identifies the message in a trace, so stamps must differ even if the clock has not
    // advanced. The low bits name the traces that follow the message.
    last_stamp_ = std::max(now_ns & ~mqtt::kTraceBits, last_stamp_ + mqtt::kTraceBits + 1);
    message.stamp = last_stamp_ | traces;
}

void OutcomeTracer::denied_by_acl(const Client& client, const mqtt::MessageView& message) {
    ruling_ = {outcome::kDenied, mqtt::ReasonCode::NotAuthorized, "",
               access_.denial(client, message.topic, publish_kind(message.qos, message.retain))};
}

void OutcomeTracer::violates(const ContentFault& fault) {
    ruling_ = {nullptr, mqtt::ReasonCode::Success, fault.why,
               fmt::format("content rule at line {} of mqtt.content_rules", fault.rule->line)};
    switch (fault.rule->action) {
        case ContentAction::Reject:
            ruling_.word = outcome::kDenied;
            ruling_.reason = fault.check == ContentCheck::Text
                                 ? mqtt::ReasonCode::PayloadFormatInvalid
                                 : mqtt::ReasonCode::ImplementationSpecificError;
            break;
        case ContentAction::Drop:
            ruling_.word = outcome::kDropped;
            break;
        case ContentAction::Quarantine:
            ruling_.why += fmt::format("; diverted below {}/", fault.rule->quarantine);
            break;
    }
}

void OutcomeTracer::stopped(const char* word, mqtt::ReasonCode reason, const char* why) {
    ruling_ = {word, reason, why};
}

void OutcomeTracer::note_ruled(TraceEvent event) {
    event.outcome = ruling_.word != nullptr ? ruling_.word : event.outcome;
    event.reason = ruling_.reason;
    event.why = ruling_.why;
    event.rule = ruling_.rule;
    loop_.status.traces.note(event);
}

void OutcomeTracer::end_publish(Client& client, const InboundPublish& publish,
                                PublishVerdict verdict) {
    if (verdict.kind == PublishVerdict::Kind::Busy) return;  // the PUBLISH will be tried again
    const mqtt::MessageView& message = publish.message;
    const bool answered = message.qos != mqtt::QoS::AtMostOnce;
    TraceEvent event = event_of(client, "publish", message);
    if (ruling_.word != nullptr) {
        if (answered && !mqtt::is_failure(verdict.reason)) {
            ruling_.why += ruling_.why.empty() ? "" : "; ";
            ruling_.why += "the client was acknowledged all the same";
        }
        return note_ruled(event);
    }
    event.mark = mqtt::trace_mark(message.stamp, client.publisher());
    event.outcome = outcome::kPending;
    note_ruled(event);
    if (!event.mark) return;
    if (verdict.kind == PublishVerdict::Kind::Pending) {
        open_[{client.key(), false, publish.ticket}] = {{event.mark}, message.retain};
    } else if (mqtt::is_failure(verdict.reason)) {
        loop_.status.traces.answer(event.mark, {outcome::kRefused, verdict.reason,
                                                refusal_text(verdict.reason, message.retain)});
    } else {
        loop_.status.traces.answer(event.mark,
                                   {answered ? outcome::kAccepted : "", verdict.reason});
    }
}

void OutcomeTracer::skipped(const Client& client, const mqtt::MessageView& message,
                            mqtt::ReasonCode reason, const char* why) {
    if (mqtt::is_failure(reason)) {
        stopped(outcome::kRefused, reason, why);
    } else {
        stopped(outcome::kDuplicate, reason, kSentBefore);
    }
    note_ruled(event_of(client, "publish", message));
}

const char* OutcomeTracer::refusal_text(mqtt::ReasonCode reason, bool retained) const {
    if (reason == mqtt::ReasonCode::ImplementationSpecificError) return kNoQuorumInTime;
    if (reason != mqtt::ReasonCode::QuotaExceeded) return "";
    if (loop_.status.disk_full()) return kDiskIsFull;
    return retained ? "a limit of retained messages was reached, or a subscriber's queue or a "
                      "node's disk is full"
                    : "a subscriber's queue or a node's disk is full, or matching took too long";
}

void OutcomeTracer::answer_publish(const Client& client, uint32_t ticket, mqtt::ReasonCode reason,
                                   const char* why) {
    const auto found = open_.find({client.key(), false, ticket});
    const bool refused = mqtt::is_failure(reason);
    // The publishes of a closed connection are given up, but may still be delivered. So they are
    // not reported as refused, and gone() closes their entries.
    if (found == open_.end() || (refused && client.lifecycle.closed)) return;
    loop_.status.traces.answer(
        found->second.marks.front(),
        {refused ? outcome::kRefused : outcome::kAccepted, reason,
         why != nullptr ? why : refusal_text(reason, found->second.retained)});
    open_.erase(found);
}

void OutcomeTracer::repeated(const Client& client, uint32_t ticket) {
    if (const auto found = open_.extract({client.key(), false, ticket})) {
        loop_.status.traces.answer(found.mapped().marks.front(),
                                   {outcome::kDuplicate, mqtt::ReasonCode::Success, kSentBefore});
    }
}

void OutcomeTracer::delivery_denied(const Client& client, std::string_view topic) {
    TraceEvent event = event_of(client, "deliver");
    event.topic = topic;
    if (loop_.status.traces.wanting(event) == 0) return;
    const std::string rule = access_.denial(client, topic, kAllSubscribe);
    event.outcome = outcome::kDenied;
    event.reason = mqtt::ReasonCode::NotAuthorized;
    event.rule = rule;
    loop_.status.traces.note(event);
}

template <typename Request>
void OutcomeTracer::note_filters(const Client& client, const char* what, const Request& request) {
    if (next_filter_ == 0) next_filter_ = system_seed();
    Open open;
    TraceEvent event = event_of(client, what);
    event.outcome = outcome::kPending;
    for (const auto& entry : request.entries) {
        event.topic = entry.filter;
        event.detail = entry.share_name;
        if constexpr (requires { entry.qos; }) event.qos = entry.qos;
        event.mark = {++next_filter_, loop_.status.traces.wanting(event)};
        loop_.status.traces.note(event);
        open.marks.push_back(event.mark);
    }
    if (std::ranges::any_of(open.marks, [](mqtt::TraceMark mark) { return mark.traces != 0; }))
        open_[{client.key(), true, request.packet_id.value()}] = std::move(open);
}

void OutcomeTracer::subscribing(const Client& client, const SubscribeRequest& request) {
    note_filters(client, "subscribe", request);
}

void OutcomeTracer::unsubscribing(const Client& client, const UnsubscribeRequest& request) {
    note_filters(client, "unsubscribe", request);
}

void OutcomeTracer::filter_refused(const Client& client, const char* what, std::string_view filter,
                                   mqtt::ReasonCode reason) {
    TraceEvent event = event_of(client, what);
    event.topic = filter;
    stopped(outcome::kRefused, reason, filter_refusal(reason));
    note_ruled(event);
}

void OutcomeTracer::filters_answered(const Client& client, PacketId packet_id, bool subscribe,
                                     std::span<const SubscribeEntry> entries,
                                     std::span<const mqtt::ReasonCode> codes) {
    const auto found = open_.extract({client.key(), true, packet_id.value()});
    if (found.empty()) return;
    const std::vector<mqtt::TraceMark>& marks = found.mapped().marks;
    for (std::size_t i = 0; i < std::min(marks.size(), codes.size()); ++i) {
        if (!marks[i]) continue;
        TraceAnswer answer{subscribe ? outcome::kGranted : outcome::kRemoved};
        std::string rule;
        if (codes[i] == mqtt::ReasonCode::NotAuthorized) {
            rule = access_.denial(client, entries[i]);
            answer = {outcome::kDenied, codes[i], {}, rule};
        } else if (mqtt::is_failure(codes[i])) {
            answer = {outcome::kRefused, codes[i], filter_refusal(codes[i])};
        } else if (codes[i] == mqtt::ReasonCode::NoSubscriptionExisted) {
            answer = {outcome::kNoSubscription, codes[i]};
        }
        loop_.status.traces.answer(marks[i], answer);
    }
}

void OutcomeTracer::will_denied(const Client& client, const mqtt::MessageView& will) {
    if (loop_.own_topic(will.topic).starts_with("$SYS/") ||
        access_.reserved(client, will) != nullptr) {
        stopped(outcome::kDenied, mqtt::ReasonCode::NotAuthorized, kReservedTopic);
    } else {
        denied_by_acl(client, will);
    }
    will_ruled(client, will);
}

void OutcomeTracer::will_ruled(const Client& client, const mqtt::MessageView& will) {
    if (ruling_.word != nullptr) note_ruled(event_of(client, "will", will));
}

void OutcomeTracer::note_will(Client& client, const char* word, const char* why) {
    if (!client.has_extras() || client.extras().will_topic.empty()) return;
    const int kind = std::countr_zero(client.extras().will_kind);  // see publish_kind()
    TraceEvent event = event_of(client, "will");
    event.topic = client.extras().will_topic;
    event.qos = static_cast<mqtt::QoS>(kind / 2 % 3);
    event.retain = kind % 2 != 0;
    event.outcome = word;
    event.why = why;
    loop_.status.traces.note(event);
}

void OutcomeTracer::will_ends(Client& client, bool denied) {
    note_will(client, denied ? outcome::kDenied : outcome::kDiscarded,
              denied ? "the client has lost the right to it"
                     : "the client disconnected normally, or was refused");
}

void OutcomeTracer::gone(const Client& client) {
    auto at = open_.lower_bound({client.key(), false, 0});
    for (; at != open_.end() && std::get<0>(at->first) == client.key(); at = open_.erase(at)) {
        // A PUBLISH gets no outcome here, because its receivers still report what became of it.
        const char* const word = std::get<1>(at->first) ? outcome::kUnknown : "";
        for (const mqtt::TraceMark mark : at->second.marks) {
            loop_.status.traces.answer(
                mark, {word, mqtt::ReasonCode::Success, "the connection ended before the answer"});
        }
    }
}

}  // namespace quorate::broker
