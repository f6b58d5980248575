#include "broker/edge/publish/outcomes.h"

#include <utility>

#include <fmt/format.h>

#include "broker/frontend/client.h"
#include "proto/base/environment.h"
#include "proto/mqtt/decoder.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/envelope.h"

namespace quorate::broker::publish {

Outcome encode_checked(const Message& message, PacketId id, const ChannelLimits& limits,
                       uint64_t retained_bytes_max, std::string& packet) {
    constexpr auto kVersion = mqtt::ProtocolVersion::V5;
    if (message.topic.empty()) return {StatusCode::BadRequest, "the topic is empty"};
    if (message.topic.size() > UINT16_MAX) return {StatusCode::BadRequest, "topic too long"};
    if (message.qos > limits.max_qos) return {StatusCode::BadRequest, "qos exceeds mqtt.max_qos"};
    if (message.retain && !limits.retain_available)
        return {StatusCode::BadRequest, "retained messages are disabled by mqtt.retain"};
    mqtt::PublishFields fields;
    fields.topic = message.topic;
    fields.payload = message.payload;
    fields.forward = message.properties;
    fields.qos = message.qos;
    fields.retain = message.retain;
    fields.packet_id = id;
    fields.message_expiry_s = message.expiry_s;
    packet.clear();
    if (!mqtt::append_publish(packet, kVersion, fields, limits.max_packet_size))
        return {StatusCode::TooLarge, "the message exceeds mqtt.max_packet_size"};
    if (message.retain && message.payload.size() > retained_bytes_max)
        return {StatusCode::TooLarge, "the payload exceeds mqtt.retained_max_bytes"};
    const ByteView bytes = as_bytes(packet);
    const mqtt::Frame frame = mqtt::frame_of(bytes, mqtt::scan_frame(bytes, mqtt::kPacketSizeMax));
    std::string scratch;
    mqtt::PublishView view;
    const mqtt::DecodeResult read =
        mqtt::decode_publish(kVersion, frame, limits.decode, scratch, view);
    if (read.ok()) return {};
    const bool too_large = read.reason == mqtt::ReasonCode::QuotaExceeded;
    return {too_large ? StatusCode::TooLarge : StatusCode::BadRequest, read.why};
}

Outcome wrap_in_envelope(Message& message, const ChannelLimits& limits) {
    const auto bad = [](const char* why) { return Outcome{StatusCode::BadRequest, why}; };
    if (!message.target && (message.receipt_topic || message.command_id || message.wait_s))
        return bad("receipt_topic, command_id and wait need a target");
    if (message.target && message.delay_s) return bad("a command cannot be delayed");
    if (message.topic.empty()) return {};
    if (const auto seconds = std::exchange(message.delay_s, std::nullopt)) {
        if (!limits.delayed_publish) return bad("delay needs the option mqtt.delayed_publish");
        message.topic.insert(0, std::string(mqtt::kDelayedPrefix) + std::to_string(*seconds) + "/");
    }
    if (!message.target) return {};
    if (!message.command_id) message.command_id = fmt::format("{:016x}", system_seed());
    message.topic.insert(0, mqtt::kDeviceCommandPrefix);
    const auto add = [&message](std::string_view name, const std::optional<std::string>& value) {
        return !value || message.add_user_property(name, *value);
    };
    const bool fit = add(mqtt::kTargetProperty, message.target) &&
                     add(mqtt::kReceiptProperty, message.receipt_topic) &&
                     add(mqtt::kDeviceCommandIdProperty, message.command_id) &&
                     (!message.wait_s || add(mqtt::kWaitProperty, std::to_string(*message.wait_s)));
    return fit ? Outcome() : bad("target, receipt_topic or command_id exceeds 65535 bytes");
}

Outcome outcome_of_envelope(const EnvelopeResult& result) {
    using enum EnvelopeResult::Kind;
    switch (result.kind) {
        case Accepted:
            return {.delayed_id = result.text};
        case Delivered:
            return {};
        case Invalid:
            return {StatusCode::BadRequest, result.text};
        case Denied:
            return {StatusCode::Forbidden, result.text};
        case NoSuchClient:
            return {.status = StatusCode::NotFound, .error = result.text, .no_such_client = true};
        case Full:
            return {StatusCode::Quota, result.text};
        case Dropped:
            return {StatusCode::Gone, result.text};
        case NotYet:
            return {StatusCode::NotAcknowledged, result.text};
        case Unknown:
            break;
    }
    return unknown_outcome();
}

Outcome outcome_of_ack(mqtt::ReasonCode reason) {
    switch (reason) {
        case mqtt::ReasonCode::Success:
            return {};
        case mqtt::ReasonCode::NoMatchingSubscribers:
            return {.no_subscribers = true};
        case mqtt::ReasonCode::NotAuthorized:
            return {StatusCode::Forbidden, "not authorized to publish to this topic"};
        case mqtt::ReasonCode::PayloadFormatInvalid:
            return {StatusCode::BadContent, "a content rule rejects the message"};
        case mqtt::ReasonCode::QuotaExceeded:
            return {StatusCode::Quota, "a queue, the disk or another quota is full"};
        default:
            return unknown_outcome();
    }
}

// The cause's text is for the log where it could tell which users exist.
Outcome outcome_of_end(const CloseCause& cause, bool has_password) {
    using enum mqtt::ReasonCode;
    const std::string_view text = cause.text;
    Outcome unauthorized{StatusCode::Unauthorized, "missing or invalid credentials"};
    if (cause.kind == CloseKind::ConnectTimeout)
        return {StatusCode::Timeout, "the request was not received or authenticated in time"};
    if (text.starts_with("the client is banned"))
        return {StatusCode::Forbidden, "the client is banned"};
    switch (cause.reason) {
        case BadUserNameOrPassword:
        case NotAuthorized:
        case MaximumConnectTime:
            return unauthorized;
        case Banned:
            // Some clients send their password only after a 401, for every request.
            if (!has_password) return unauthorized;
            return {StatusCode::Quota, cause.text};
        case QuotaExceeded:
            if (cause.kind != CloseKind::ConnectRefused) break;
            return {StatusCode::Quota, "too many connections from this address"};
        case ClientIdentifierNotValid:
            return {StatusCode::Forbidden, cause.text};
        case MalformedPacket:
        case ProtocolError:
        case PacketTooLarge:
            return {StatusCode::BadRequest, cause.text};
        default:
            break;
    }
    return {StatusCode::Unavailable, std::string("not published: ") + cause.text};
}

Outcome unknown_outcome() {
    return {StatusCode::Unavailable, "not confirmed; the message may or may not be published"};
}

Outcome over_rate() {
    return {StatusCode::Quota, "not published: a publish rate limit was exceeded"};
}

}  // namespace quorate::broker::publish
