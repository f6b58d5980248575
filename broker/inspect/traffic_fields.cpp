#include "broker/inspect/traffic_fields.h"

#include <quorate/v1/admin.pb.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/overview/top_lists.h"
#include "broker/auth/auth_chain.h"
#include "broker/inspect/own_facts.h"
#include "broker/net/stages/tls_peer.h"
#include "proto/base/environment.h"
#include "proto/mqtt/cut_text.h"

namespace quorate::broker {
namespace {

// A page has 500 clients, and each may have chosen 64 KiB.
std::string shown_connection_text(std::string_view text) {
    constexpr std::size_t kBytesMax = 512;
    return readable(mqtt::cut_text(text, kBytesMax));
}

void set_tls_fields(const TlsPeer& peer, v1::ClientTls& out) {
    out.set_version(tls_version_name(peer.version));
    out.set_cipher(tls_cipher_name(peer.cipher));
    out.set_subject(shown_connection_text(peer.subject));
    out.set_sha256(peer.fingerprint_sha256);
    out.set_verified(peer.verified);
    out.set_psk_identity(shown_connection_text(peer.psk_identity));
}

}  // namespace

void set_refusal_fields(const Denials& denials, v1::ClientRefusals& out) {
    out.set_publishes(denials.publishes);
    out.set_subscriptions(denials.subscriptions);
    out.set_last_topic(readable(denials.topic));
    out.set_last_rule(readable(denials.rule));
    out.set_last_at(until_text(denials.at));
}

void set_traffic_fields(const Client& client, LoopTime now, v1::Client& out) {
    const Channel& channel = client.channel();
    v1::ClientTraffic& traffic = *out.mutable_traffic();
    traffic.set_messages_in(channel.traffic_in().messages());
    traffic.set_messages_out(channel.traffic_out().messages());
    traffic.set_bytes_in(channel.traffic_in().bytes());
    traffic.set_bytes_out(channel.traffic_out().bytes());
    const TrafficRate received = channel.traffic_in().rate(now, client.opened_at());
    const TrafficRate sent = channel.traffic_out().rate(now, client.opened_at());
    traffic.set_rate_in(rounded_rate(received.messages));
    traffic.set_rate_out(rounded_rate(sent.messages));
    traffic.set_byte_rate_in(rounded_rate(received.bytes));
    traffic.set_byte_rate_out(rounded_rate(sent.bytes));
    const LoopTime idle = std::max(now - channel.last_packet_at(), LoopTime(0));
    traffic.set_last_active_at(until_text(SystemClock().wall() - idle));
    traffic.set_idle_seconds(static_cast<uint32_t>(idle / std::chrono::seconds(1)));
    out.set_keep_alive_seconds(channel.enforced_keep_alive());
    out.set_will_topic(shown_connection_text(client.will_topic()));
    const TlsPeer* peer = client.transport() != nullptr ? client.transport()->tls() : nullptr;
    if (peer != nullptr) set_tls_fields(*peer, *out.mutable_tls());
    const Proof* const proof = client.auth.proof.get();
    if (!client.policy().trusted)
        out.set_login_method(std::string(proof ? login_name(login_of(*proof)) : "anonymous"));
    if (const Denials* denials = client.denials())
        set_refusal_fields(*denials, *out.mutable_refusals());
}

}  // namespace quorate::broker
