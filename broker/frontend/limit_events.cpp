#include "broker/frontend/limit_events.h"

#include <array>
#include <string>
#include <utility>

#include "broker/frontend/client_event_recorder.h"
#include "broker/frontend/loop_context.h"
#include "broker/net/listener.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// A limit is found by the decoder's or channel's text, since a reason code stands for several.
struct ClosingLimit {
    std::string_view cause;
    LogMessage message;
    std::string_view option;
};

constexpr auto kClosingLimits = std::to_array<ClosingLimit>({
    {"packet larger than the maximum",
     {"packet_too_large", "connection closed: packet too large"},
     "mqtt.max_packet_size"},
    {"topic too long",
     {"topic_too_long", "connection closed: topic too long"},
     "mqtt.max_topic_bytes"},
    {"topic has too many levels",
     {"topic_too_deep", "connection closed: topic has too many levels"},
     "mqtt.max_topic_levels"},
    {"control character in a topic",
     {"topic_control_character", "connection closed: control character in a topic"},
     "mqtt.allow_control_characters"},
    {"control character in a property",
     {"property_control_character", "connection closed: control character in a property"},
     "mqtt.allow_control_characters"},
    {"control character in a filter",
     {"filter_control_character", "connection closed: control character in a filter"},
     "mqtt.allow_control_characters"},
    {"client identifier too long",
     {"client_id_too_long", "connection refused: client ID too long"},
     "mqtt.max_client_id_bytes"},
    {"too many user properties",
     {"user_properties_too_many", "connection closed: too many user properties"},
     "mqtt.max_user_properties"},
    {"user properties too long",
     {"user_properties_too_long", "connection closed: user properties too long"},
     "mqtt.max_user_property_bytes"},
    {"too many filters in one packet",
     {"filters_too_many", "connection closed: too many filters in one packet"},
     "mqtt.max_subscriptions"},
    {"topic alias above the maximum",
     {"topic_alias_too_high", "connection closed: topic alias too high"},
     "mqtt.topic_alias_maximum"},
    {"more unacknowledged messages than Receive Maximum",
     {"receive_maximum_exceeded", "connection closed: too many unacknowledged messages"},
     "mqtt.receive_maximum"},
    {"QoS above Maximum QoS", {"qos_too_high", "connection closed: QoS too high"}, "mqtt.max_qos"},
    {"QoS of the will is not supported",
     {"will_qos_too_high", "connection refused: QoS of the will too high"},
     "mqtt.max_qos"},
    {"retain is not available",
     {"retain_disabled", "connection closed: retained messages are disabled"},
     "mqtt.retain"},
    {"retain of the will is not supported",
     {"will_retain_disabled", "connection refused: retained messages are disabled"},
     "mqtt.retain"},
    {"wildcard subscriptions are not available",
     {"wildcards_disabled", "connection closed: wildcard subscriptions are disabled"},
     "mqtt.wildcard"},
    {"shared subscriptions are not available",
     {"shared_subscriptions_disabled", "connection closed: shared subscriptions are disabled"},
     "mqtt.shared"},
    {"the connection was not established in time",
     {"connect_timed_out", "connection closed: no CONNECT in time"},
     "limits.connect_timeout"},
    {"no packet received for 1.5 times the server's keep-alive",
     {"server_keep_alive_expired", "connection closed: no packet within the server's keep-alive"},
     "mqtt.max_keep_alive"},
    {"the server is out of memory",
     {"client_shed", "connection closed: the server is out of memory"},
     "limits.memory_high_water"},
    {"no quorum confirmed a QoS 2 PUBLISH in time",
     {"client_no_quorum", "connection closed: no quorum answered in time"},
     "mqtt.publish_timeout"},
});

constexpr auto kPublishRates = std::to_array<std::pair<LimitLabel, std::string_view>>({
    {LimitLabel::PublishRate, "limits.publish_rate"},
    {LimitLabel::PublishBytes, "limits.publish_bytes"},
    {LimitLabel::PublishRateUser, "limits.publish_rate_per_user"},
    {LimitLabel::PublishBytesUser, "limits.publish_bytes_per_user"},
    {LimitLabel::PublishRateListener, "limits.publish_rate_per_listener"},
    {LimitLabel::PublishBytesListener, "limits.publish_bytes_per_listener"},
    {LimitLabel::TenantPublishRate, "publish_rate of the tenant"},
});

// Returns false and logs nothing if no option caused the end.
bool log_closing_limit(LoopContext& loop, Client& client, const CloseCause& cause) {
    for (const ClosingLimit& limit : kClosingLimits) {
        if (limit.cause != cause.text) continue;
        std::string_view option = limit.option;
        if (cause.kind == CloseKind::PacketTooLarge && client.channel().client_id().empty()) {
            option = "mqtt.max_connect_packet_size";
        } else if (cause.kind == CloseKind::KeepAliveTimeout &&
                   loop.channels.limits.max_keep_alive.count() == 0) {
            option = "mqtt.server_keep_alive";
        }
        log_limit_on(loop, client, limit.message, option);
        return true;
    }
    return false;
}

// There is one event for each thing that an operator would do about the end. A reason code can
// stand for several of them, so the start of the cause's text is checked first.
LogMessage end_message(const CloseCause& cause) {
    using enum mqtt::ReasonCode;
    const std::string_view text = cause.text;
    const bool unreported = cause.kind == CloseKind::PublishRefused;
    if (text.starts_with("no quorum") ||
        (unreported && cause.reason == ImplementationSpecificError))
        return {"client_no_quorum", "connection closed: no quorum"};
    if (unreported) return {"client_publish_refused", "connection closed: a PUBLISH was refused"};
    if (text.starts_with("the ACL") ||
        (cause.reason == NotAuthorized && text.starts_with("a PUBLISH")))
        return {"client_acl_denied", "connection closed: denied by the ACL"};
    if (text.starts_with("a content rule"))
        return {"client_content_rejected", "connection refused: rejected by a content rule"};
    if (text.starts_with("the client is banned"))
        return {"client_banned", "connection closed: the client is banned"};
    if (cause.kind == CloseKind::ConnectTimeout || cause.kind == CloseKind::KeepAliveTimeout)
        return {"client_timed_out", "connection closed: the client timed out"};
    switch (cause.kind == CloseKind::PacketTooLarge ? PacketTooLarge : cause.reason) {
        case BadUserNameOrPassword:
        case BadAuthenticationMethod:
            return {"client_bad_credentials", "connection refused: bad credentials"};
        case NotAuthorized:
        case MaximumConnectTime:
            return {"client_not_authorized", "connection closed: not authorized"};
        case ClientIdentifierNotValid:
            return {"client_id_rejected", "connection refused: the client ID is not accepted"};
        case Banned:  // for a while, by a rate limit
        case QuotaExceeded:
        case ConnectionRateExceeded:
        case MessageRateTooHigh:
        case PacketTooLarge:
        case ReceiveMaximumExceeded:
            return {"client_limit_exceeded", "connection closed: a limit was exceeded"};
        case ServerBusy:
        case ServerUnavailable:
        case ImplementationSpecificError:
            return {"client_not_served", "connection closed: the broker is busy or unavailable"};
        case AdministrativeAction:
            return {"client_kicked", "connection closed by an administrator"};
        default:
            return {"client_protocol_error", "connection closed: protocol error"};
    }
}

// Returns true for ends that need no operator's attention.
bool is_routine(const CloseCause& cause) {
    using enum mqtt::ReasonCode;
    return cause.kind == CloseKind::ClientDisconnect ||
           cause.kind == CloseKind::ClientDisconnectWithWill ||
           cause.kind == CloseKind::TransportClosed || cause.kind == CloseKind::TakenOver ||
           cause.reason == SessionTakenOver || cause.reason == ServerShuttingDown ||
           cause.reason == UseAnotherServer || cause.reason == ServerMoved;
}

}  // namespace

void log_end(LoopContext& loop, Client& client, const ConnectionEnd& end) {
    const CloseCause& cause = end.cause;
    const bool by_server = cause.kind == CloseKind::ServerDisconnect;
    // A limit logs its own line, once per episode, so the end that it causes is logged quietly.
    const bool by_limit =
        log_closing_limit(loop, client, cause) ||
        (by_server && !std::string_view(cause.text).starts_with("the broker is too busy") &&
         (cause.reason == mqtt::ReasonCode::QuotaExceeded ||
          cause.reason == mqtt::ReasonCode::MessageRateTooHigh));
    const bool routine = is_routine(cause);
    const bool each = loop.options.log_connections && client.policy().has_history;
    if (each && routine && client.lifecycle.counted_connected) return;  // ConnectionLog logs it.
    const bool wanted = each && cause.kind == CloseKind::ConnectRefused;
    const bool quiet = routine || by_limit;
    if (quiet && !wanted && !loop.log.debug_enabled()) return;
    const auto write = quiet && !wanted     ? &Log::debug
                       : quiet || by_server ? &Log::info
                                            : &Log::warn;
    const ClientTransport* transport = client.transport();
    (loop.log.*write)(
        routine ? LogMessage("client_disconnected", "connection ended") : end_message(cause),
        {{"client", end.client_id},
         {"user", end.user},
         {"peer", transport != nullptr ? transport->peer().text() : std::string()},
         {"reason_code", mqtt::describe(cause.reason)},
         {"cause", cause.text}});
}

void log_limit_on(LoopContext& loop, Client& client, LogMessage message, std::string_view option) {
    const std::string_view id = client.channel().client_id();
    if (!id.empty() || client.transport() == nullptr) {
        return loop.log_limit({message, id, option});
    }
    loop.log_limit({message, client.transport()->peer().host(), option});
}

bool log_limit_end(LoopContext& loop, Client& client, std::string_view detail) {
    if (detail.find("header too long") != std::string_view::npos) {
        log_limit_on(loop, client,
                     {"http_header_too_long", "connection refused: HTTP header too long"},
                     "limits.http_header");
        return true;
    }
    // The listener has logged these refusals of a client behind a trusted proxy.
    if (detail.starts_with("WebSocket upgrade refused with 429") ||
        (detail.starts_with("WebSocket") && detail.ends_with(kProxiedAddressRefused))) {
        return true;
    }
    if (detail == kProxiedAddressRefused) {
        loop.metrics.add<Metric::Throttled>(LimitLabel::AllowFrom);
        log_limit_on(
            loop, client, kAddressNotAllowed,
            "listeners[" + std::to_string(client.transport()->listener()) + "].allow_from");
        return true;
    }
    if (detail.find("frame above the packet limit") == std::string_view::npos) return false;
    log_limit_on(loop, client,
                 {"websocket_frame_too_large", "connection closed: WebSocket frame too large"},
                 "mqtt.max_packet_size");
    return true;
}

void log_throttled(LoopContext& loop, Client& client, LimitLabel limit, bool ends) {
    if (limit == LimitLabel::Memory) {
        return log_limit_on(loop, client,
                            {"publisher_paused", "publisher paused: the broker is low on memory"},
                            "limits.memory_high_water");
    }
    const bool own = limit == LimitLabel::PublishRate || limit == LimitLabel::PublishBytes;
    for (const auto& [label, option] : kPublishRates) {
        if (label != limit) continue;
        log_limit_on(
            loop, client,
            own && ends
                ? LogMessage("publisher_disconnected", "connection closed: publish rate exceeded")
                : LogMessage("publisher_paced", "publisher paced: publish rate exceeded"),
            option);
    }
}

void log_storage_refusal(LoopContext& loop, Client& client, bool retained) {
    if (loop.status.disk_full()) {
        log_limit_on(loop, client, {"publish_storage_full", "publish refused: the disk is full"},
                     "storage.disk_high_water");
    } else if (!retained) {  // For a retained one, the owner logs retained_not_stored.
        log_limit_on(loop, client,
                     {"publish_storage_full",
                      "publish refused: a disk, a subscriber's queue or the backlog for another "
                      "node is full"},
                     "storage.disk_high_water or mqtt.queue_full");
    }
}

void log_unanswered(LoopContext& loop, Client& client) {
    if (loop.status.disk_stopped()) return log_storage_refusal(loop, client, false);
    log_limit_on(loop, client, {"publish_no_quorum", "publish refused: no quorum answered in time"},
                 "mqtt.publish_timeout");
}

void log_filter_refused(LoopContext& loop, Client& client, std::string_view filter) {
    const ChannelLimits& limits = loop.channels.limits;
    std::string_view option = "mqtt.max_topic_levels";
    const auto parsed = mqtt::parse_client_filter(filter);
    if (!limits.shared_available && parsed && parsed->shared()) {
        option = "mqtt.shared";
    } else if (!limits.wildcard_available && mqtt::has_wildcard(filter)) {
        option = "mqtt.wildcard";
    } else if (filter.size() > limits.decode.topics.bytes_max) {
        option = "mqtt.max_topic_bytes";
    }
    log_limit_on(loop, client,
                 {"subscription_filter_refused", "subscription refused: the filter is not allowed"},
                 option);
}

}  // namespace quorate::broker
