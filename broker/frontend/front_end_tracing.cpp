// What is told of clients and their messages: to administrators who trace, to the log, and to a
// receiver of traces.
#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/frontend/front_end.h"
#include "broker/tracing/trace_context.h"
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

void FrontEnd::trace(const Client& client, TraceEvent event) {
    const std::string_view context = traceparent(event.properties);
    const bool logged = log_.debug_enabled() && (event.stamp != 0 || !context.empty());
    if (!logged && !status_.traces.on()) return;
    const Principal who = client.principal();
    event.client_id = who.client_id;
    event.user = who.username;
    event.peer = who.peer;
    if (status_.traces.on()) status_.traces.note(event);
    if (!logged) return;
    log_.debug("message", {{"request_id", event.stamp == 0 ? "" : std::to_string(event.stamp)},
                           {"event", event.what},
                           {"client", event.client_id},
                           {"topic", event.topic},
                           {"traceparent", context}});
}

bool FrontEnd::exported(std::string_view properties) const {
    if (options_.traces.exporter == nullptr) return false;
    const std::string_view context = traceparent(properties);
    return !context.empty() && is_sampled(context, options_.traces.one_in);
}

void FrontEnd::trace_delivery(const Client& client, const mqtt::PublishFields& publish) {
    if (publish.stamp != 0) {
        const std::chrono::nanoseconds took(
            static_cast<int64_t>(stamp_of(std::chrono::system_clock::now()) - publish.stamp));
        // What was retained, or waited for its client, says nothing of the broker's speed.
        if (!publish.retain && !publish.dup && took <= now_ - client.opened_at_ + LoopTime(1)) {
            metrics_.observe<Metric::Delivery>(static_cast<QosLabel>(publish.qos), took);
        }
    }
    if (!traced()) return;
    const TraceEvent event{.what = "deliver",
                           .topic = publish.topic,
                           .qos = publish.qos,
                           .bytes = publish.payload.size(),
                           .detail = publish.dup ? "again" : "",
                           .properties = publish.forward,
                           .stamp = publish.stamp};
    trace(client, event);
    if (exported(publish.forward)) options_.traces.exporter->add(span_of(client, event));
}

PublishVerdict FrontEnd::publish_traced(Client& client, const InboundPublish& publish) {
    const auto began = std::chrono::system_clock::now();
    InboundPublish traced = publish;
    const bool timed = until_timed_ == 0;
    if (timed) until_timed_ = kTimedOneIn;
    if (options_.stamps && (timed || log_.debug_enabled())) traced.message.stamp = stamp_of(began);
    std::string place;
    const bool first = begin_trace(traced.message, place);
    const PublishVerdict verdict = this->publish(client, traced);
    if (verdict.kind == PublishVerdict::Kind::Busy) return verdict;  // it comes again
    const TraceEvent event{.what = "publish",
                           .topic = traced.message.topic,
                           .qos = traced.message.qos,
                           .bytes = traced.message.payload.size(),
                           .reason = verdict.reason,
                           .properties = traced.message.forward,
                           .stamp = traced.message.stamp};
    trace(client, event);
    if (!exported(traced.message.forward)) return verdict;
    MessageSpan span = span_of(client, event);
    span.first = first;
    span.began = began;
    span.reason = verdict.reason;
    if (verdict.kind == PublishVerdict::Kind::Pending) {
        client.extras().spans.push_back({publish.ticket, std::move(span)});
    } else {
        options_.traces.exporter->add(std::move(span));
    }
    return verdict;
}

bool FrontEnd::begin_trace(mqtt::MessageView& message, std::string& place) {
    const uint32_t one_in = options_.traces.begin_one_in;
    if (one_in == 0 || !traceparent(message.forward).empty()) return false;
    if (trace_ids_.below(one_in) != 0) return false;
    place = message.forward;
    mqtt::PropertyWriter(place).user("traceparent", new_traceparent(trace_ids_));
    // One that is not well-formed stands before it, and would be found.
    if (traceparent(place).empty()) return false;
    message.forward = place;
    return true;
}

void FrontEnd::end_span(Client& client, uint32_t ticket, mqtt::ReasonCode reason) {
    if (client.extras_ == nullptr || client.extras_->spans.empty()) return;
    auto& spans = client.extras_->spans;
    const auto found = std::ranges::find(spans, ticket, &Client::OpenSpan::ticket);
    if (found == spans.end()) return;
    found->span.reason = reason;
    found->span.ended = std::chrono::system_clock::now();
    if (options_.traces.exporter != nullptr) options_.traces.exporter->add(std::move(found->span));
    spans.erase(found);
}

void FrontEnd::end_spans(Client& client) {
    while (client.extras_ != nullptr && !client.extras_->spans.empty())
        end_span(client, client.extras_->spans.front().ticket, mqtt::ReasonCode::UnspecifiedError);
}

}  // namespace quorate::broker
