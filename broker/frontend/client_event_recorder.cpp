#include "broker/frontend/client_event_recorder.h"

#include <utility>

#include "broker/auth/scram.h"
#include "proto/base/environment.h"
#include "proto/mqtt/cut_text.h"
#include "proto/mqtt/utf8.h"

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

// A method other than a password names its user elsewhere than in CONNECT's User Name.
std::string claimed_user(const Client& client, const AuthenticateRequest& request) {
    if (const auto hash = scram_hash(request.method)) {
        const auto exchange = ScramExchange::begin(*hash, request.data);
        if (exchange && mqtt::valid_utf8_payload(exchange->username())) return exchange->username();
    }
    if (request.username) return std::string(*request.username);
    const TlsPeer* const tls = client.transport() != nullptr ? client.transport()->tls() : nullptr;
    if (tls == nullptr) return {};
    const std::string& name = tls->psk_identity.empty() ? tls->common_name : tls->psk_identity;
    return mqtt::valid_utf8_payload(name) ? name : std::string();
}

}  // namespace

void ClientEventRecorder::not_yet_accepted(const Client& client,
                                           const AuthenticateRequest& request) {
    if (!client.policy().counted || request.step != AuthenticateRequest::Step::Connect) return;
    constexpr std::size_t kClaimBytesMax = 256;
    Claim& claim = claims_[client.slot()];
    claim = {std::nullopt, mqtt::cut_text(request.client_id, kClaimBytesMax),
             mqtt::cut_text(claimed_user(client, request), kClaimBytesMax)};
    if (!request.client_id.empty()) claim.key = history_.key_of(request.client_id);
}

void ClientEventRecorder::connected(const Client& client) {
    if (!claims_.empty()) claims_.erase(client.slot());
    if (!client.policy().has_history || client.lifecycle.closed) return;
    history_.add(history_.key_of(client.client_id()),
                 history_event(client, ClientHistory::Kind::Connect));
}

void ClientEventRecorder::socket_ended(const Client& client, EndCause cause) {
    ended_ = client.key();
    ended_by_ = cause;
}

ConnectionEnd ClientEventRecorder::end_of(const Client& client, CloseCause cause) const {
    if (cause.kind == CloseKind::TransportClosed) {
        cause.text = ended_ == client.key() ? socket_end_text(ended_by_)
                                            : "the connection ended without DISCONNECT";
    }
    ConnectionEnd end{client.client_id(), {}, cause};
    if (client.auth.proof != nullptr) end.user = client.auth.proof->username;
    const auto claim = claims_.find(client.slot());
    if (claim == claims_.end()) return end;
    if (end.client_id.empty()) end.client_id = claim->second.client_id;
    if (end.user.empty()) end.user = claim->second.user;
    return end;
}

void ClientEventRecorder::closed(const Client& client, CloseCause cause) {
    cause = end_of(client, cause).cause;
    auto claim = claims_.extract(client.slot());
    if (!client.policy().has_history) return;
    std::optional<uint64_t> key = claim.empty() ? std::nullopt : claim.mapped().key;
    if (!key && !client.client_id().empty()) key = history_.key_of(client.client_id());
    if (!key) return;
    ClientHistory::Event event =
        history_event(client, client.lifecycle.counted_connected ? ClientHistory::Kind::Disconnect
                                                                 : ClientHistory::Kind::Refused);
    event.cause = cause;
    if (event.user.empty() && !claim.empty())
        event.user = mqtt::cut_text(claim.mapped().user, ClientHistory::kUserBytesMax);
    history_.add(*key, std::move(event));
}

}  // namespace quorate::broker
