#include "broker/frontend/end_reason.h"

#include "broker/frontend/gateway_transport.h"
#include "cluster/sessions/client_facts.h"

namespace quorate::broker {
namespace {

using cluster::DisconnectCause;

// Maps the reason code with which the broker ends a connection that has not broken the protocol.
DisconnectCause cause_of_code(mqtt::ReasonCode reason) {
    switch (reason) {
        case mqtt::ReasonCode::AdministrativeAction:
            return DisconnectCause::Kicked;
        case mqtt::ReasonCode::NotAuthorized:
        case mqtt::ReasonCode::MaximumConnectTime:  // its token has expired
            return DisconnectCause::NotAuthorized;
        case mqtt::ReasonCode::QuotaExceeded:
        case mqtt::ReasonCode::MessageRateTooHigh:
            return DisconnectCause::QuotaExceeded;
        default:
            return DisconnectCause::Server;
    }
}

DisconnectCause cause_of_close(const CloseCause& cause) {
    switch (cause.kind) {
        case CloseKind::ClientDisconnect:
        case CloseKind::ClientDisconnectWithWill:
            return DisconnectCause::Disconnect;
        case CloseKind::TransportClosed:
            return DisconnectCause::ConnectionLost;
        case CloseKind::ConnectTimeout:
        case CloseKind::FirstPacketNotConnect:
        case CloseKind::ConnectRefused:
            return DisconnectCause::Refused;
        case CloseKind::Malformed:
        case CloseKind::ProtocolError:
        case CloseKind::PacketTooLarge:
        case CloseKind::TopicInvalid:
        case CloseKind::TopicAliasInvalid:
        case CloseKind::ReceiveMaximumExceeded:
        case CloseKind::NotSupported:
            return DisconnectCause::ProtocolError;
        case CloseKind::QuotaExceeded:
            return DisconnectCause::QuotaExceeded;
        case CloseKind::KeepAliveTimeout:
            return DisconnectCause::KeepAlive;
        case CloseKind::TakenOver:
            return DisconnectCause::TakenOver;
        case CloseKind::NotAuthorized:
            return DisconnectCause::NotAuthorized;
        case CloseKind::PublishRefused:
        case CloseKind::ServerDisconnect:
            break;
    }
    return cause_of_code(cause.reason);
}

bool goes_to_sleep(const Client& client) {
    ClientTransport* const transport = client.transport();
    const GatewayTransport* const gateway = transport != nullptr ? transport->gateway() : nullptr;
    return gateway != nullptr && gateway->sleep_seconds().has_value();
}

}  // namespace

DisconnectCause cause_of_socket_end(EndCause cause) {
    switch (cause) {
        case EndCause::PeerClosed:
        case EndCause::PeerReset:
            return DisconnectCause::ConnectionLost;
        case EndCause::WriteStalled:
        case EndCause::InputLimit:
            return DisconnectCause::QuotaExceeded;
        case EndCause::TlsFailed:
        case EndCause::WebSocketFailed:
        case EndCause::ProxyFailed:
            return DisconnectCause::ProtocolError;
        case EndCause::Server:
        case EndCause::LoopStopped:
            break;
    }
    return DisconnectCause::Server;
}

DisconnectCause cause_of_end(const Client& client, const CloseCause& cause, DetachHow how) {
    if (how == DetachHow::Disconnected)
        return goes_to_sleep(client) ? DisconnectCause::Asleep : DisconnectCause::Disconnect;
    const Channel::State state = client.channel().state();
    const bool accepted = state == Channel::State::Connected || state == Channel::State::LettingGo;
    if (!accepted && cause.kind != CloseKind::TransportClosed) return DisconnectCause::Refused;
    return client.lifecycle.end_cause.value_or(cause_of_close(cause));
}

std::string_view end_reason_text(const Client& client) {
    return cluster::disconnect_cause_name(
        client.lifecycle.end_cause.value_or(DisconnectCause::ConnectionLost));
}

}  // namespace quorate::broker
