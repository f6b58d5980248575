#include "proto/mqtt/envelope.h"

#include <algorithm>
#include <charconv>

#include "proto/mqtt/properties.h"
#include "proto/mqtt/topic.h"

namespace quorate::mqtt {
namespace {

template <typename Number>
bool read_decimal(std::string_view text, Number& number) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    return error == std::errc() && end == text.data() + text.size();
}

Envelope open_delayed(std::string_view topic) {
    Envelope envelope{Envelope::Kind::Delayed, topic};
    const std::string_view rest = topic.substr(kDelayedPrefix.size());
    const std::size_t slash = rest.find('/');
    if (slash == std::string_view::npos || slash + 1 == rest.size() ||
        !read_decimal(rest.substr(0, slash), envelope.seconds)) {
        envelope.fault = "expected $delayed/SECONDS/TOPIC, with a whole number of seconds";
    } else if (rest.substr(slash + 1).starts_with(kDelayedPrefix)) {
        envelope.fault = "a message can be delayed only once";
    } else {
        envelope.topic = rest.substr(slash + 1);
    }
    return envelope;
}

std::optional<Envelope> open_command(std::string_view topic, std::string_view forward) {
    Envelope envelope{Envelope::Kind::Command, topic.substr(kDeviceCommandPrefix.size())};
    bool targeted = false;
    Property each;
    for (std::string_view rest = forward; next_property(rest, each); forward = rest) {
        const std::string_view name = each.id == PropertyId::UserProperty ? each.text : "";
        if (name == kTargetProperty) {
            targeted = true;
            envelope.target = each.value;
        } else if (name == kReceiptProperty) {
            envelope.receipt_topic = each.value;
            if (!valid_topic_name(each.value))
                envelope.fault = "expected a receipt topic that is not empty and has no + or #";
        } else if (name == kDeviceCommandIdProperty) {
            envelope.command_id = each.value;
            if (each.value.size() > kDeviceCommandIdBytesMax)
                envelope.fault = "expected a command ID of at most 128 bytes";
        } else if (name == kWaitProperty) {
            if (!read_decimal(each.value, envelope.wait_s) || envelope.wait_s > kWaitSecondsMax)
                envelope.fault = "expected a wait of 0 to 300 seconds";
        } else {
            envelope.forward.append(forward.substr(0, forward.size() - rest.size()));
        }
    }
    if (!targeted) return std::nullopt;
    if (envelope.target.empty()) envelope.fault = "the client ID of the target is empty";
    if (!envelope.topic.empty()) return envelope;
    envelope.fault = "the topic is empty";
    envelope.topic = topic;
    return envelope;
}

}  // namespace

std::optional<Envelope> open_envelope(std::string_view topic, std::string_view forward,
                                      bool delays) {
    if (topic.starts_with(kDeviceCommandPrefix)) return open_command(topic, forward);
    if (!delays || !topic.starts_with(kDelayedPrefix)) return std::nullopt;
    Envelope envelope = open_delayed(topic);
    if (envelope.topic.starts_with(kDeviceCommandPrefix) && open_command(envelope.topic, forward))
        envelope.fault = "a command cannot be delayed";
    return envelope;
}

std::optional<uint32_t> delay_of(uint64_t seconds, uint64_t unix_time_s) {
    if (seconds <= kDelaySecondsMax) return static_cast<uint32_t>(seconds);
    const uint64_t distance = seconds > unix_time_s ? seconds - unix_time_s : unix_time_s - seconds;
    if (distance > kDelaySecondsMax) return std::nullopt;
    return static_cast<uint32_t>(seconds > unix_time_s ? distance : 0);
}

QoS command_qos(QoS sent, std::optional<QoS> subscribed, bool reported) {
    if (!subscribed) return sent;
    return std::min(sent, std::max(*subscribed, reported ? QoS::AtLeastOnce : QoS::AtMostOnce));
}

MessageView DeviceCommandEnd::message() const {
    return {.topic = kDeviceCommandPrefix,
            .payload = reason,
            .forward = {},
            .message_expiry_s = {},
            .qos = QoS::AtLeastOnce,
            .publisher = ticket,
            .author = kTrustedAuthor};
}

std::optional<DeviceCommandEnd> DeviceCommandEnd::of(const MessageView& message) {
    if (message.author.empty()) return std::nullopt;
    return DeviceCommandEnd{message.publisher, message.payload};
}

}  // namespace quorate::mqtt
