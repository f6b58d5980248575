#include "broker/frontend/message_tracer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/tracing/trace_context.h"
#include "broker/tracing/trace_outcome.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/properties.h"

namespace quorate::broker {
namespace {

MessageSpan span_of(const Client& client, const TraceEvent& event) {
    MessageSpan span;
    span.what = event.what;
    span.traceparent = traceparent(event.properties);
    span.client_id = client.principal().client_id;
    span.topic = event.topic;
    span.qos = event.qos;
    span.bytes = event.bytes;
    span.began = span.ended = std::chrono::system_clock::now();
    return span;
}

uint64_t stamp_of(std::chrono::system_clock::time_point time) {
    return static_cast<uint64_t>(std::chrono::nanoseconds(time.time_since_epoch()).count());
}

}  // namespace

void MessageTracer::log_step(const Client& client, const TraceEvent& event) {
    if (!loop_.log.debug_enabled()) return;
    const std::string_view context = traceparent(event.properties);
    if (event.stamp == 0 && context.empty()) return;
    loop_.log.debug({"message_traced", "message trace"},
                    {{"request_id", event.stamp == 0 ? "" : std::to_string(event.stamp)},
                     {"action", event.what},
                     {"client", client.client_id()},
                     {"topic", event.topic},
                     {"traceparent", context}});
}

bool MessageTracer::exported(std::string_view properties) const {
    if (loop_.options.traces.exporter == nullptr) return false;
    const std::string_view context = traceparent(properties);
    return !context.empty() && is_sampled(context, loop_.options.traces.one_in);
}

void MessageTracer::trace_delivery(const Client& client, const mqtt::PublishFields& publish) {
    if (publish.stamp != 0) {
        const std::chrono::nanoseconds took(
            static_cast<int64_t>(stamp_of(std::chrono::system_clock::now()) - publish.stamp));
        // What was retained, or waited for its client, says nothing of the broker's speed.
        if (!publish.retain && !publish.dup &&
            took <= loop_.now - client.opened_at() + LoopTime(1)) {
            loop_.metrics.observe<Metric::Delivery>(static_cast<QosLabel>(publish.qos), took);
        }
    }
    if (!traced()) return;
    const Principal who = client.principal();
    const TraceEvent event{.what = "deliver",
                           .client_id = who.client_id,
                           .user = who.username,
                           .peer = who.peer,
                           .topic = publish.topic,
                           .qos = publish.qos,
                           .bytes = publish.payload.size(),
                           .detail = publish.dup ? "again" : "",
                           .properties = publish.forward,
                           .stamp = publish.stamp,
                           .retain = publish.retain,
                           .outcome = outcome::kSent};
    if (loop_.status.traces.on()) loop_.status.traces.note(event);
    log_step(client, event);
    if (exported(publish.forward)) loop_.options.traces.exporter->add(span_of(client, event));
}

void MessageTracer::begin_publish(Traced& traced) {
    const bool timed = until_timed_ == 0;
    if (timed) until_timed_ = kTimedOneIn;
    if (loop_.options.stamps && (timed || loop_.log.debug_enabled()))
        traced.publish.message.stamp = traced.began_ns() & ~mqtt::kTraceBits;
    traced.first = begin_trace(traced.publish.message, traced.place);
}

void MessageTracer::end_publish(Client& client, const Traced& traced, PublishVerdict verdict) {
    if (verdict.kind == PublishVerdict::Kind::Busy) return;  // it comes again
    const mqtt::MessageView& message = traced.publish.message;
    const TraceEvent event{.what = "publish",
                           .topic = message.topic,
                           .qos = message.qos,
                           .bytes = message.payload.size(),
                           .reason = verdict.reason,
                           .properties = message.forward,
                           .stamp = message.stamp};
    log_step(client, event);
    if (!exported(message.forward)) return;
    MessageSpan span = span_of(client, event);
    span.first = traced.first;
    span.began = traced.began;
    span.reason = verdict.reason;
    if (verdict.kind == PublishVerdict::Kind::Pending) {
        client.extras().spans.push_back({traced.publish.ticket, std::move(span)});
    } else {
        loop_.options.traces.exporter->add(std::move(span));
    }
}

bool MessageTracer::begin_trace(mqtt::MessageView& message, std::string& place) {
    const uint32_t one_in = loop_.options.traces.begin_one_in;
    if (one_in == 0 || !traceparent(message.forward).empty()) return false;
    if (trace_ids_.below(one_in) != 0) return false;
    place = message.forward;
    mqtt::PropertyWriter(place).user("traceparent", new_traceparent(trace_ids_));
    // One that is not well-formed stands before it, and would be found.
    if (traceparent(place).empty()) return false;
    message.forward = place;
    return true;
}

void MessageTracer::end_span(Client& client, uint32_t ticket, mqtt::ReasonCode reason) {
    if (!client.has_extras() || client.extras().spans.empty()) return;
    auto& spans = client.extras().spans;
    const auto found = std::ranges::find(spans, ticket, &Client::OpenSpan::ticket);
    if (found == spans.end()) return;
    found->span.reason = reason;
    found->span.ended = std::chrono::system_clock::now();
    if (loop_.options.traces.exporter != nullptr)
        loop_.options.traces.exporter->add(std::move(found->span));
    spans.erase(found);
}

void MessageTracer::end_spans(Client& client) {
    while (client.has_extras() && !client.extras().spans.empty())
        end_span(client, client.extras().spans.front().ticket, mqtt::ReasonCode::UnspecifiedError);
}

bool MessageTracer::wanted(std::string_view topic) const {
    return loop_.status.traces.may_want(topic);
}

void MessageTracer::end_turn() {
    tailing_ = loop_.status.traces.tailing();
    const TraceOptions& traces = loop_.options.traces;
    loop_.channels.traced = loop_.status.traces.on() || loop_.log.debug_enabled() ||
                            traces.exporter != nullptr || traces.begin_one_in != 0;
}

}  // namespace quorate::broker
