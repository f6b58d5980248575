#include "broker/connector/api/dead_letter.h"

#include "proto/mqtt/properties.h"

namespace quorate::broker::connector {

std::string message_id(std::string_view stream, const Message& message) {
    if (message.number == 0) return {};
    return std::string(stream) + "-" + std::to_string(message.number);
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
    constexpr std::size_t kCauseBytesMax = 512;
    Outgoing out;
    out.dead_letter = true;
    out.message.topic = topic;
    out.message.payload = message.content.payload;
    out.message.forward = message.content.forward;
    out.message.qos = mqtt::QoS::AtLeastOnce;
    mqtt::PropertyWriter properties(out.message.forward);
    properties.user("quorate-topic", message.content.topic);
    properties.user("quorate-error", printable(cause, kCauseBytesMax));
    if (message.number != 0) properties.user("quorate-id", message_id(stream, message));
    return out;
}

}  // namespace quorate::broker::connector
