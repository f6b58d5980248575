#include "broker/frontend/limit_events.h"

#include <array>
#include <string>
#include <utility>

#include "broker/frontend/front_end.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// By the text of the decoder or the channel; a reason code stands for several limits.
struct ClosingLimit {
    std::string_view cause;
    LogText message;
    std::string_view option;
};

constexpr auto kClosingLimits = std::to_array<ClosingLimit>({
    {"packet larger than the maximum", "connection closed: packet too large",
     "mqtt.max_packet_size"},
    {"topic too long", "connection closed: topic too long", "mqtt.max_topic_bytes"},
    {"topic has too many levels", "connection closed: topic has too many levels",
     "mqtt.max_topic_levels"},
    {"control character in a topic", "connection closed: control character in a topic",
     "mqtt.allow_control_characters"},
    {"control character in a property", "connection closed: control character in a property",
     "mqtt.allow_control_characters"},
    {"control character in a filter", "connection closed: control character in a filter",
     "mqtt.allow_control_characters"},
    {"client identifier too long", "connection refused: client id too long",
     "mqtt.max_client_id_bytes"},
    {"too many user properties", "connection closed: too many user properties",
     "mqtt.max_user_properties"},
    {"user properties too long", "connection closed: user properties too long",
     "mqtt.max_user_property_bytes"},
    {"too many filters in one packet", "connection closed: too many filters in one packet",
     "mqtt.max_subscriptions"},
    {"topic alias above the maximum", "connection closed: topic alias too high",
     "mqtt.topic_alias_maximum"},
    {"more than Receive Maximum messages unanswered",
     "connection closed: too many unacknowledged messages", "mqtt.receive_maximum"},
    {"QoS above Maximum QoS", "connection closed: QoS too high", "mqtt.max_qos"},
    {"QoS of the will is not supported", "connection refused: QoS of the will too high",
     "mqtt.max_qos"},
    {"retain is not available", "connection closed: retained messages are off", "mqtt.retain"},
    {"retain of the will is not supported", "connection refused: retained messages are off",
     "mqtt.retain"},
    {"wildcard subscriptions are not available", "connection closed: wildcards are off",
     "mqtt.wildcard"},
    {"shared subscriptions are not available", "connection closed: shared subscriptions are off",
     "mqtt.shared"},
    {"no connection in time", "connection closed: no CONNECT in time", "limits.connect_timeout"},
    {"silent for 1.5 times the server's keep-alive",
     "connection closed: silent for longer than the server's keep-alive", "mqtt.max_keep_alive"},
    {"the server is out of memory", "connection closed: the server is out of memory",
     "limits.memory_high_water"},
    {"no quorum answers a PUBLISH of QoS 2", "connection closed: no quorum answered in time",
     "mqtt.publish_timeout"},
});

constexpr auto kPublishRates = std::to_array<std::pair<LimitLabel, std::string_view>>({
    {LimitLabel::PublishRate, "limits.publish_rate"},
    {LimitLabel::PublishBytes, "limits.publish_bytes"},
    {LimitLabel::PublishRateUser, "limits.publish_rate_per_user"},
    {LimitLabel::PublishBytesUser, "limits.publish_bytes_per_user"},
    {LimitLabel::PublishRateListener, "limits.publish_rate_per_listener"},
    {LimitLabel::PublishBytesListener, "limits.publish_bytes_per_listener"},
});

}  // namespace

void log_limit_on(FrontEnd& front_end, Client& client, LogText message, std::string_view option) {
    const std::string_view id = client.channel().client_id();
    if (!id.empty() || client.connection() == nullptr) {
        return front_end.log_limit({message, id, option});
    }
    front_end.log_limit({message, client.connection()->peer().host(), option});
}

bool log_limit_end(FrontEnd& front_end, Client& client, const CloseCause& cause) {
    for (const ClosingLimit& limit : kClosingLimits) {
        if (limit.cause != cause.text) continue;
        std::string_view option = limit.option;
        if (cause.kind == CloseKind::PacketTooLarge && client.channel().client_id().empty()) {
            option = "mqtt.max_connect_packet_size";
        } else if (cause.kind == CloseKind::KeepAliveTimeout &&
                   front_end.channel_context().limits.max_keep_alive.count() == 0) {
            option = "mqtt.server_keep_alive";
        }
        log_limit_on(front_end, client, limit.message, option);
        return true;
    }
    return false;
}

bool log_limit_end(FrontEnd& front_end, Client& client, std::string_view detail) {
    if (detail.find("header too long") != std::string_view::npos) {
        log_limit_on(front_end, client, "connection refused: HTTP header too long",
                     "limits.http_header");
        return true;
    }
    if (detail.find("frame above the packet limit") == std::string_view::npos) return false;
    log_limit_on(front_end, client, "connection closed: WebSocket frame too large",
                 "mqtt.max_packet_size");
    return true;
}

void log_throttled(FrontEnd& front_end, Client& client, LimitLabel limit, bool ends) {
    if (limit == LimitLabel::Memory) {
        return log_limit_on(front_end, client, "publisher paused: memory is short",
                            "limits.memory_high_water");
    }
    const bool own = limit == LimitLabel::PublishRate || limit == LimitLabel::PublishBytes;
    for (const auto& [label, option] : kPublishRates) {
        if (label != limit) continue;
        log_limit_on(front_end, client,
                     own && ends ? LogText("connection closed: publish rate exceeded")
                                 : LogText("publisher paced: publish rate exceeded"),
                     option);
    }
}

void log_unanswered(FrontEnd& front_end, Client& client) {
    log_limit_on(front_end, client, "publish refused: no quorum answered in time",
                 "mqtt.publish_timeout");
}

void log_filter_refused(FrontEnd& front_end, Client& client, std::string_view filter) {
    const ChannelLimits& limits = front_end.channel_context().limits;
    std::string_view option = "mqtt.max_topic_levels";
    if (!limits.shared_available && filter.starts_with("$share/")) {
        option = "mqtt.shared";
    } else if (!limits.wildcard_available && mqtt::has_wildcard(filter)) {
        option = "mqtt.wildcard";
    } else if (filter.size() > limits.decode.topics.bytes_max) {
        option = "mqtt.max_topic_bytes";
    }
    log_limit_on(front_end, client, "subscription refused: the filter is not allowed", option);
}

void log_session_refused(FrontEnd& front_end, Client& client) {
    if (!front_end.sessions_full(client.principal().username)) {
        return log_limit_on(front_end, client, "connection refused: no room for its session",
                            "storage.disk_high_water");
    }
    log_limit_on(
        front_end, client, "connection refused: too many sessions",
        front_end.sessions_full({}) ? "limits.max_sessions" : "limits.max_sessions_per_user");
}

}  // namespace quorate::broker
