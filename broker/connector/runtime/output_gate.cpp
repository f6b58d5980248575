#include "broker/connector/runtime/output_gate.h"

#include <fmt/format.h>

#include "broker/content/content_rules.h"
#include "proto/base/environment.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

// Null: it keeps all of them.
const char* broken_option(const LoopContext& loop, const mqtt::MessageView& output) {
    const ChannelLimits& limits = loop.channels.limits;
    if (!mqtt::valid_topic_name(output.topic) || output.topic.starts_with('$'))
        return "its topic is invalid";
    if (!mqtt::within_limits(output.topic, limits.decode.topics))
        return "its topic exceeds mqtt.max_topic_bytes or mqtt.max_topic_levels";
    if (!limits.decode.allow_control_characters && mqtt::has_control_character(output.topic))
        return "its topic has a control character; see mqtt.allow_control_characters";
    if (output.qos > limits.max_qos) return "its QoS is above mqtt.max_qos";
    if (output.retain && !limits.retain_available) return "retained messages are disabled";
    if (output.retain && output.payload.size() > loop.options.retained_bytes_max)
        return "it is larger than mqtt.retained_max_bytes";
    if (!fits_packet(output, limits.max_packet_size))
        return "it is larger than mqtt.max_packet_size";
    return nullptr;
}

// Null: it may wait for that long.
const char* broken_delay(const LoopContext& loop, const mqtt::Envelope& delayed) {
    if (!loop.channels.limits.delayed_publish) return "its delay needs mqtt.delayed_publish";
    if (delayed.fault != nullptr) return delayed.fault;
    if (seconds_until(delayed)) return nullptr;
    return "its delay exceeds 42949669 seconds, and is no Unix time within that distance";
}

void show_output(FrontEnd& front_end, Client& client, mqtt::Message& output) {
    LoopContext& loop = front_end.context();
    InboundPublish publish;
    publish.message = output.view();
    if (loop.tracing()) {
        const MessageTracer::Traced traced{publish};
        front_end.outcomes().begin_publish(client, publish.message, traced.began_ns());
        front_end.outcomes().end_publish(client, publish, {PublishVerdict::Kind::Done, {}});
        output.stamp = publish.message.stamp;
    }
    if (front_end.tracer().watched(output.topic)) loop.status.traces.note_message(publish.message);
    client.channel().count_received(publish.message, output.topic.size() + output.payload.size());
}

bool admit_bare_output(FrontEnd& front_end, Client& client, mqtt::Message& output) {
    SparkplugHandler& sparkplug = front_end.sparkplug();
    if (sparkplug.active() && (!sparkplug.before_publish(client, output.topic) ||
                               sparkplug.awaits_birth(client, output.view())))
        return false;
    if (!output.forward.empty() && front_end.reads_as_dead_letter(output.topic, output.forward))
        output.forward = mqtt::without_dead_letter_properties(output.forward);
    output.publisher = client.publisher();
    mqtt::MessageView view = output.view();
    front_end.stamp_origin(client, view);
    front_end.admission().limit_expiry(view);
    if (view.retain) front_end.watch_retained(client, view);
    output.origin = view.origin;
    output.message_expiry_s = view.message_expiry_s;
    show_output(front_end, client, output);
    return true;
}

}  // namespace

bool fits_packet(const mqtt::MessageView& message, uint32_t packet_size_max) {
    mqtt::PublishFields fields;
    fields.topic = message.topic;
    fields.payload = message.payload;
    fields.forward = message.forward;
    fields.qos = message.qos;
    fields.message_expiry_s = message.message_expiry_s;
    const uint32_t size = mqtt::publish_size(mqtt::ProtocolVersion::V5, fields).total;
    return size != 0 && size <= packet_size_max;
}

std::optional<mqtt::Envelope> envelope_of(const mqtt::Message& output) {
    if (!output.topic.starts_with(mqtt::kDelayedPrefix)) return std::nullopt;
    return mqtt::open_envelope(output.topic, {}, true);
}

std::optional<uint32_t> seconds_until(const mqtt::Envelope& delayed) {
    const auto now = static_cast<uint64_t>(SystemClock().wall() / std::chrono::seconds(1));
    return mqtt::delay_of(delayed.seconds, now);
}

std::string output_refusal(FrontEnd& front_end, Client& client, const mqtt::Message& output) {
    const LoopContext& loop = front_end.context();
    mqtt::MessageView view = output.view();
    if (const auto delayed = envelope_of(output)) {
        if (const char* const cause = broken_delay(loop, *delayed)) return cause;
        view.topic = delayed->topic;
    }
    const mqtt::MessageView judged = view;
    if (const char* const cause = broken_option(loop, view)) return cause;
    if (const char* const cause = front_end.access().reserved(client, view)) return cause;
    std::string quarantine;
    if (front_end.access().judge_content(client, view, quarantine).goes_on && quarantine.empty())
        return {};
    const ContentFault fault = front_end.access().content_fault(judged).value();
    return fmt::format("it violates the content rule at line {}: {}", fault.rule->line, fault.why);
}

bool admit_output(FrontEnd& front_end, Client& client, mqtt::Message& output) {
    const auto delayed = envelope_of(output);
    const std::string prefix =
        output.topic.substr(0, delayed ? output.topic.size() - delayed->topic.size() : 0);
    output.topic.erase(0, prefix.size());
    const bool admitted = admit_bare_output(front_end, client, output);
    if (admitted && prefix.empty() && front_end.sparkplug().active())
        front_end.sparkplug().after_publish(client, output.view());
    output.topic.insert(0, prefix);
    return admitted;
}

}  // namespace quorate::broker::connector
