#include "broker/connector/api/dead_letter.h"

#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker::connector {
namespace {

// Without its expiry: a dead letter waits for an operator.
Original original_of(const Message& message, std::string_view cause) {
    constexpr std::size_t kCauseBytesMax = 512;
    Original out;
    out.message.topic = message.content.topic;
    out.message.forward = message.content.forward;
    out.message.qos = message.content.qos;
    out.message.retain = message.content.retain;
    out.message.publisher = message.content.publisher;
    out.message.origin = message.content.origin;
    if (out.message.origin.empty() && message.received_us != 0) {
        mqtt::encode_origin(out.message.origin,
                            {message.received_us, message.client_id, message.user, std::nullopt,
                             message.birth, message.brief_origin});
    }
    out.number = message.number;
    out.outbound = message.outbound;
    out.cause = printable(cause, kCauseBytesMax);
    return out;
}

}  // namespace

std::string message_id(std::string_view stream, const Message& message) {
    if (message.number == 0) return {};
    return on_timeline(stream, message.timeline) + "-" + std::to_string(message.number);
}

std::string printable(std::string_view text, std::size_t bytes_max) {
    std::string out(text.substr(0, bytes_max));
    for (char& each : out) {
        if (each == '\n' || each == '\r' || each == '\t') each = ' ';
        if (each < ' ' || each > '~') each = '?';
    }
    return out;
}

Outgoing dead_letter_of(const Message& message, std::string_view topic, std::string_view stream,
                        std::string_view cause) {
    const mqtt::Message& content = message.content;
    Outgoing out;
    out.dead_letter = true;
    out.original = original_of(message, cause);
    out.message.topic = topic;
    out.message.payload = content.payload;
    out.message.forward = mqtt::without_dead_letter_properties(content.forward);
    out.message.qos = mqtt::QoS::AtLeastOnce;
    const bool again = out.message.forward.size() != content.forward.size();
    mqtt::PropertyWriter properties(out.message.forward);
    properties.user(mqtt::kDeadLetterTopic, content.topic);
    properties.user(mqtt::kDeadLetterError, out.original.cause);
    if (message.number != 0) properties.user(mqtt::kDeadLetterId, message_id(stream, message));
    if (again) properties.user(mqtt::kDeadLetterAgain, "true");
    return out;
}

}  // namespace quorate::broker::connector
