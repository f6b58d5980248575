#include "broker/admin/histories/recorded_message.h"

#include <quorate/v1/histories.pb.h>

#include "broker/admin/readable.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {

void describe_recorded(const mqtt::MessageView& message, bool content, v1::RecordedMessage& out) {
    constexpr std::size_t kPayloadBytesMax = 3U << 20U;  // what gRPC's clients take at once
    constexpr std::size_t kPropertyBytesMax = 256U << 10U;
    out.set_topic(readable(std::string(message.topic)));
    out.set_qos(static_cast<uint32_t>(message.qos));
    out.set_retain(message.retain);
    out.set_size(message.payload.size());
    if (const auto origin = mqtt::decode_origin(message.origin)) {
        out.set_client_id(readable(std::string(origin->client_id)));
        out.set_user(readable(std::string(origin->user)));
    }
    if (!content) return;
    out.set_payload(std::string(message.payload.substr(0, kPayloadBytesMax)));
    for (const mqtt::Property& each :
         mqtt::PropertyView(message.forward.substr(0, kPropertyBytesMax))) {
        if (each.id == mqtt::PropertyId::ContentType)
            out.set_content_type(readable(std::string(each.text)));
        if (each.id != mqtt::PropertyId::UserProperty) continue;
        v1::RecordedMessage::Property& added = *out.add_user_properties();
        added.set_name(readable(std::string(each.text)));
        added.set_value(readable(std::string(each.value)));
    }
}

std::optional<std::string> replayed_message(mqtt::MessageView message, bool dead_letter) {
    std::string forward;
    if (dead_letter) {
        message.topic = {};
        // The last one: the connector's own follows any that a publisher has set.
        for (const mqtt::Property& each : mqtt::PropertyView(message.forward)) {
            if (each.id == mqtt::PropertyId::UserProperty && each.text == mqtt::kDeadLetterTopic)
                message.topic = each.value;
        }
        if (!mqtt::valid_topic_name(message.topic)) return std::nullopt;
        forward = mqtt::without_dead_letter_properties(message.forward);
        message.forward = forward;
    }
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

}  // namespace quorate::broker
