#include "broker/frontend/client_event_recorder.h"

#include <utility>

#include "proto/base/environment.h"
#include "proto/mqtt/cut_text.h"

namespace quorate::broker {
namespace {

ClientHistory::Event history_event(const Client& client, ClientHistory::Kind kind) {
    ClientHistory::Event event;
    event.at = SystemClock().wall();
    event.kind = kind;
    if (client.transport() != nullptr) event.peer = client.transport()->peer();
    if (client.auth.proof != nullptr)
        event.user = mqtt::cut_text(client.auth.proof->username, ClientHistory::kUserBytesMax);
    return event;
}

const char* socket_end_text(EndCause cause) {
    switch (cause) {
        case EndCause::PeerClosed:
            return "the client closed its socket without DISCONNECT";
        case EndCause::PeerReset:
            return "the socket was reset by the client or the network";
        case EndCause::WriteStalled:
            return "the client stopped reading; see limits.slow_reader_timeout";
        case EndCause::InputLimit:
            return "the client sent more than the broker buffers";
        case EndCause::TlsFailed:
            return "TLS error";
        case EndCause::WebSocketFailed:
            return "WebSocket protocol error";
        case EndCause::ProxyFailed:
        case EndCause::Server:
        case EndCause::LoopStopped:
            break;
    }
    return "the broker closed the socket";
}

}  // namespace

void ClientEventRecorder::not_yet_accepted(const Client& client,
                                           const AuthenticateRequest& request) {
    if (!client.policy().has_history || request.client_id.empty() || !client.client_id().empty())
        return;
    claims_.try_emplace(client.slot(), Claim{history_.key_of(request.client_id),
                                             mqtt::cut_text(request.username.value_or(""),
                                                            ClientHistory::kUserBytesMax)});
}

void ClientEventRecorder::connected(const Client& client) {
    if (!client.policy().has_history || client.lifecycle.closed) return;
    if (!claims_.empty()) claims_.erase(client.slot());
    history_.add(history_.key_of(client.client_id()),
                 history_event(client, ClientHistory::Kind::Connect));
}

void ClientEventRecorder::socket_ended(const Client& client, EndCause cause) {
    ended_ = client.key();
    ended_by_ = cause;
}

void ClientEventRecorder::closed(const Client& client, CloseCause cause) {
    if (!client.policy().has_history) return;
    auto claim = claims_.extract(client.slot());
    if (claim.empty() && client.client_id().empty()) return;
    if (cause.kind == CloseKind::TransportClosed) {
        cause.text = ended_ == client.key() ? socket_end_text(ended_by_)
                                            : "the connection ended without DISCONNECT";
    }
    ClientHistory::Event event =
        history_event(client, client.lifecycle.counted_connected ? ClientHistory::Kind::Disconnect
                                                                 : ClientHistory::Kind::Refused);
    event.cause = cause;
    if (claim.empty()) return history_.add(history_.key_of(client.client_id()), std::move(event));
    if (event.user.empty()) event.user = std::move(claim.mapped().user);
    history_.add(claim.mapped().key, std::move(event));
}

}  // namespace quorate::broker
