#include "broker/frontend/connection_log.h"

#include <string>

#include <fmt/format.h>

#include "broker/frontend/end_reason.h"

namespace quorate::broker {
namespace {

struct ProtocolNames {
    const char* ours;
    int mosquittos;
};

ProtocolNames protocol_names(const Client& client) {
    if (client.policy().may_sleep) return {"mqtt-sn", 2};
    if (client.channel().version() == mqtt::ProtocolVersion::V31) return {"3.1", 1};
    if (client.channel().version() == mqtt::ProtocolVersion::V311) return {"3.1.1", 2};
    return {"5.0", 5};
}

// Returns the text that follows "Client ID" in the log line of mosquitto 2.0.
std::string mosquitto_end(std::string_view reason, const CloseCause& cause) {
    using enum mqtt::ReasonCode;
    if (reason == "disconnect" || reason == "asleep") return "disconnected.";
    if (reason == "connection_lost") return "closed its connection.";
    if (reason == "keep_alive") return "has exceeded timeout, disconnecting.";
    if (reason == "taken_over") return "already connected, closing old connection.";
    if (reason == "kicked") return "been disconnected by administrative action.";
    if (cause.reason == NotAuthorized || cause.reason == BadUserNameOrPassword)
        return "disconnected, not authorised.";
    if (cause.reason == MalformedPacket) return "disconnected due to malformed packet.";
    if (cause.reason == PacketTooLarge) return "disconnected due to oversize packet.";
    if (cause.kind == CloseKind::NotSupported &&
        (cause.reason == QosNotSupported || cause.reason == RetainNotSupported))
        return "disconnected due to QoS too high or retain not supported.";
    if (reason == "protocol_error") return "disconnected due to protocol error.";
    return fmt::format("disconnected: {}.", cause.text);
}

}  // namespace

void ConnectionLog::attaching(const Client& client, const AttachRequest& request) {
    if (wanted(client))
        settings_[client.slot()] = {request.keep_alive_seconds, request.clean_start};
}

ConnectionLog::Settings ConnectionLog::take_settings(const Client& client) {
    if (settings_.empty()) return {};
    const auto found = settings_.extract(client.slot());
    return found.empty() ? Settings() : found.mapped();
}

void ConnectionLog::connected(const Client& client) {
    const Settings settings = take_settings(client);
    if (!wanted(client) || client.lifecycle.closed) return;
    const Principal who = client.principal();
    const std::string peer = who.peer.text();
    const ProtocolNames protocol = protocol_names(client);
    loop_.log.as(LogTopics::kOwnWords)
        .record({"client_connected", "client connected"},
                {{"client", who.client_id},
                 {"user", who.username},
                 {"peer", peer},
                 {"listener", who.listener},
                 {"protocol", protocol.ours},
                 {"clean_start", settings.clean_start},
                 {"keep_alive", settings.keep_alive_seconds}});
    if (!loop_.status.log_topics.on()) return;
    loop_.status.log_topics.add(
        "N", fmt::format("New client connected from {} as {} (p{}, c{:d}, k{}{}).", peer,
                         LogTopics::name(who.client_id), protocol.mosquittos, settings.clean_start,
                         settings.keep_alive_seconds,
                         who.anonymous() ? "" : ", u'" + LogTopics::name(who.username) + "'"));
}

void ConnectionLog::closed(const Client& client, const ConnectionEnd& end) {
    (void)take_settings(client);
    if (!wanted(client)) return;
    const std::string_view reason = end_reason_text(client);
    // A refusal is logged by log_end(), under the log's rate limit, since anybody can cause one.
    if (client.lifecycle.counted_connected) {
        loop_.log.as(LogTopics::kOwnWords)
            .record({"client_disconnected", "client disconnected"},
                    {{"client", end.client_id},
                     {"user", end.user},
                     {"peer", client.principal().peer.text()},
                     {"reason", reason},
                     {"reason_code", mqtt::describe(end.cause.reason)},
                     {"cause", end.cause.text}});
    } else if (end.cause.kind != CloseKind::ConnectRefused) {
        return;
    }
    if (!loop_.status.log_topics.on()) return;
    loop_.status.log_topics.add(
        reason == "taken_over" ? "E" : "N",
        fmt::format("Client {} {}",
                    end.client_id.empty() ? "<unknown>" : LogTopics::name(end.client_id),
                    mosquitto_end(reason, end.cause)));
}

void ConnectionLog::filters_answered(const Client& client, bool subscribe,
                                     std::span<const SubscribeEntry> entries,
                                     std::span<const mqtt::ReasonCode> codes) {
    if (!loop_.options.log_subscriptions || !client.policy().has_history) return;
    const Principal who = client.principal();
    const Log log = loop_.log.as(LogTopics::kOwnWords);
    LogTopics& topics = loop_.status.log_topics;
    for (std::size_t i = 0; i < entries.size(); ++i) {
        if (mqtt::is_failure(codes[i])) continue;
        const SubscribeEntry& entry = entries[i];
        const std::string filter = entry.share_name.empty()
                                       ? entry.filter
                                       : "$share/" + entry.share_name + "/" + entry.filter;
        const auto qos = static_cast<unsigned>(entry.qos);
        if (subscribe) {
            log.record({"client_subscribed", "client subscribed"}, {{"client", who.client_id},
                                                                    {"user", who.username},
                                                                    {"filter", filter},
                                                                    {"qos", qos}});
        } else {
            log.record({"client_unsubscribed", "client unsubscribed"},
                       {{"client", who.client_id}, {"user", who.username}, {"filter", filter}});
        }
        if (!topics.on()) continue;
        topics.add(subscribe ? "M/subscribe" : "M/unsubscribe",
                   fmt::format("{} {}{}", LogTopics::name(who.client_id),
                               subscribe ? fmt::format("{} ", qos) : "", LogTopics::name(filter)));
    }
}

}  // namespace quorate::broker
