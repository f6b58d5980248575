#include "tests/unit/quic/quic_client.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include <ngtcp2/ngtcp2_crypto_gnutls.h>

#include "proto/base/assert.h"

namespace quorate::broker::test {
namespace {

constexpr std::size_t kClientDatagramSize = 1'200;
constexpr std::size_t kFramesMax = 1'000;

// ngtcp2 sends no frames of its caller, so they travel as the end of a DATAGRAM frame. Its type,
// two-byte length and this marker become PADDING just before the encryption.
constexpr std::size_t kCarrierHeaderBytes = 3;
constexpr std::string_view kCarrierMarker =
    "the frames follow this text, which is so long that its length takes two bytes";

// The encrypt callback has no user data.
QuicClient* writing_client = nullptr;

uint8_t* bytes_in(std::string& text) {
    return reinterpret_cast<uint8_t*>(text.data());
}

int64_t stream_id(std::size_t index) {
    return 4 * static_cast<int64_t>(index);
}

ngtcp2_vec vec_of(std::string_view text) {
    return {reinterpret_cast<uint8_t*>(const_cast<char*>(text.data())), text.size()};
}

gnutls_session_t make_client_session() {
    static gnutls_priority_t priority = nullptr;
    static gnutls_certificate_credentials_t credentials = nullptr;
    if (priority == nullptr) {
        gnutls_priority_init(&priority,
                             "NORMAL:%DISABLE_TLS13_COMPAT_MODE:-VERS-ALL:+VERS-TLS1.3:"
                             "-GROUP-ALL:+GROUP-X25519",
                             nullptr);
        gnutls_certificate_allocate_credentials(&credentials);
    }
    std::array<unsigned char, 4> name{'m', 'q', 't', 't'};
    const gnutls_datum_t alpn{name.data(), name.size()};
    gnutls_session_t tls = nullptr;
    const bool made = gnutls_init(&tls, GNUTLS_CLIENT | GNUTLS_NO_END_OF_EARLY_DATA) == 0 &&
                      gnutls_priority_set(tls, priority) == 0 &&
                      gnutls_credentials_set(tls, GNUTLS_CRD_CERTIFICATE, credentials) == 0 &&
                      gnutls_alpn_set_protocols(tls, &alpn, 1, 0) == 0 &&
                      ngtcp2_crypto_gnutls_configure_client_session(tls) == 0;
    ASSERT(made, "no TLS session");
    gnutls_handshake_set_timeout(tls, 0);
    return tls;
}

}  // namespace

struct QuicClient::Callbacks {
    static QuicClient& of(void* user) { return *static_cast<QuicClient*>(user); }

    static int encrypt(uint8_t* into, const ngtcp2_crypto_aead* aead,
                       const ngtcp2_crypto_aead_ctx* context, const uint8_t* text, size_t text_size,
                       const uint8_t* nonce, size_t nonce_size, const uint8_t* header,
                       size_t header_size) {
        std::string plain(text, text + text_size);
        // It is also called outside of output(), for the tag of a Retry.
        if (QuicClient* const client = writing_client) {
            const std::size_t marker = plain.find(kCarrierMarker, kCarrierHeaderBytes);
            if (!client->frames_.empty() && marker != std::string::npos) {
                std::memset(&plain[marker - kCarrierHeaderBytes], 0,
                            kCarrierHeaderBytes + kCarrierMarker.size());
            }
            const std::size_t offset = std::min(client->patch_offset_, plain.size());
            std::exchange(client->patch_, {}).copy(&plain[offset], plain.size() - offset);
        }
        return ngtcp2_crypto_encrypt_cb(into, aead, context, bytes_in(plain), plain.size(), nonce,
                                        nonce_size, header, header_size);
    }

    static int issue_id(ngtcp2_conn*, ngtcp2_cid* id, uint8_t* token, size_t size, void* user) {
        const uint32_t number = ++of(user).ids_;
        id->datalen = size;
        std::memset(id->data, 0, size);
        std::memcpy(id->data, &number, sizeof(number));
        std::memset(token, 1, NGTCP2_STATELESS_RESET_TOKENLEN);
        std::memcpy(token, &number, sizeof(number));
        return 0;
    }

    static ngtcp2_callbacks make() {
        ngtcp2_callbacks all{};
        all.client_initial = ngtcp2_crypto_client_initial_cb;
        all.recv_crypto_data = ngtcp2_crypto_recv_crypto_data_cb;
        all.recv_retry = ngtcp2_crypto_recv_retry_cb;
        all.encrypt = encrypt;
        all.decrypt = ngtcp2_crypto_decrypt_cb;
        all.hp_mask = ngtcp2_crypto_hp_mask_cb;
        all.update_key = ngtcp2_crypto_update_key_cb;
        all.delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb;
        all.delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb;
        all.get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb;
        all.version_negotiation = ngtcp2_crypto_version_negotiation_cb;
        all.get_new_connection_id = issue_id;
        all.rand = [](uint8_t* into, size_t size, const ngtcp2_rand_ctx*) {
            std::memset(into, 1, size);
        };
        all.handshake_confirmed = [](ngtcp2_conn*, void* user) {
            of(user).confirmed = true;
            return 0;
        };
        all.recv_stream_data = [](ngtcp2_conn*, uint32_t, int64_t id, uint64_t, const uint8_t* data,
                                  size_t size, void* user, void*) {
            of(user).received.at(static_cast<std::size_t>(id / 4)).append(data, data + size);
            return 0;
        };
        return all;
    }
};

QuicClient::QuicClient(const std::chrono::nanoseconds& time, const QuicClientOptions& options)
    : time_(time), tls_(make_client_session()) {
    local_.sin_family = remote_.sin_family = AF_INET;
    ngtcp2_settings settings;
    ngtcp2_settings_default(&settings);
    settings.initial_ts = now();
    settings.handshake_timeout = UINT64_MAX;
    settings.max_tx_udp_payload_size = kClientDatagramSize;
    settings.no_pmtud = 1;
    settings.ack_thresh = 1;
    ngtcp2_transport_params parameters;
    ngtcp2_transport_params_default(&parameters);
    parameters.initial_max_stream_data_bidi_local = options.receive_window;
    parameters.initial_max_data = options.receive_window;
    parameters.max_idle_timeout = static_cast<ngtcp2_duration>(options.idle_timeout.count());
    parameters.active_connection_id_limit = 4;
    ngtcp2_cid server{};
    ngtcp2_cid own{};
    server.datalen = own.datalen = NGTCP2_MIN_INITIAL_DCIDLEN;
    server.data[0] = own.data[0] = 'q';
    static const ngtcp2_callbacks kCallbacks = Callbacks::make();
    const ngtcp2_path first = path();
    const int code = ngtcp2_conn_client_new(&conn_, &server, &own, &first, NGTCP2_PROTO_VER_V1,
                                            &kCallbacks, &settings, &parameters, nullptr, this);
    ASSERT(code == 0, "no QUIC client");
    reference_ = {[](ngtcp2_crypto_conn_ref* to) { return Callbacks::of(to->user_data).conn_; },
                  this};
    gnutls_session_set_ptr(tls_, &reference_);
    ngtcp2_conn_set_tls_native_handle(conn_, tls_);
}

QuicClient::~QuicClient() {
    ngtcp2_conn_del(conn_);
    gnutls_deinit(tls_);
}

ngtcp2_path QuicClient::path() {
    return {{reinterpret_cast<sockaddr*>(&local_), sizeof(local_)},
            {reinterpret_cast<sockaddr*>(&remote_), sizeof(remote_)},
            nullptr};
}

void QuicClient::receive(const std::vector<std::string>& datagrams) {
    const ngtcp2_path current = path();
    for (const std::string& each : datagrams) {
        if (error != 0) return;
        error =
            ngtcp2_conn_read_pkt(conn_, &current, nullptr, vec_of(each).base, each.size(), now());
        if (error == NGTCP2_ERR_DISCARD_PKT || error == NGTCP2_ERR_DECRYPT) error = 0;
    }
}

std::vector<std::string> QuicClient::output() {
    if (error == 0 && ngtcp2_conn_get_expiry(conn_) <= now())
        error = ngtcp2_conn_handle_expiry(conn_, now());
    std::vector<std::string> datagrams;
    writing_client = this;
    while (error == 0) {
        std::string packet(kClientDatagramSize, '\0');
        const ngtcp2_ssize size =
            confirmed && !frames_.empty() ? write_frames(packet) : write_streams(packet);
        if (size < 0) error = static_cast<int>(size);
        if (size <= 0) break;
        packet.resize(static_cast<std::size_t>(size));
        datagrams.push_back(std::move(packet));
    }
    writing_client = nullptr;
    return datagrams;
}

ngtcp2_ssize QuicClient::write_frames(std::string& packet) {
    // The server offers no DATAGRAM frames, and sees none.
    const ngtcp2_transport_params* const offered = ngtcp2_conn_get_remote_transport_params(conn_);
    const_cast<ngtcp2_transport_params*>(offered)->max_datagram_frame_size = packet.size();
    const ngtcp2_vec carrier = vec_of(frames_.front());
    int accepted = 0;
    const ngtcp2_ssize size =
        ngtcp2_conn_writev_datagram(conn_, nullptr, nullptr, bytes_in(packet), packet.size(),
                                    &accepted, 0, 0, &carrier, 1, now());
    if (accepted != 0) frames_.pop_front();
    return size;
}

// 0: the stream has nothing to send, or may not.
ngtcp2_ssize QuicClient::write_stream(std::size_t index, std::string& packet) {
    Stream& stream = streams_.at(index);
    const bool fin = stream.finishing && !stream.finished && stream.unsent.empty();
    if (!fin && stream.unsent.empty()) return 0;
    // It fails until the server's transport parameters are known.
    for (int64_t id = 0; opened_ <= index; ++opened_) {
        if (ngtcp2_conn_open_bidi_stream(conn_, &id, nullptr) != 0) return 0;
    }
    const ngtcp2_vec data = vec_of(fin ? std::string_view() : stream.unsent.front());
    ngtcp2_ssize taken = -1;
    const ngtcp2_ssize size = ngtcp2_conn_writev_stream(
        conn_, nullptr, nullptr, bytes_in(packet), packet.size(), &taken,
        fin ? NGTCP2_WRITE_STREAM_FLAG_FIN : NGTCP2_WRITE_STREAM_FLAG_NONE, stream_id(index), &data,
        fin ? 0 : 1, now());
    if (taken >= 0 && fin) stream.finished = true;
    if (taken > 0) {
        stream.unsent.front().remove_prefix(static_cast<std::size_t>(taken));
        if (stream.unsent.front().empty()) stream.unsent.pop_front();
    }
    const bool held = size == NGTCP2_ERR_STREAM_DATA_BLOCKED || size == NGTCP2_ERR_STREAM_SHUT_WR ||
                      size == NGTCP2_ERR_STREAM_NOT_FOUND;
    return held ? 0 : size;
}

ngtcp2_ssize QuicClient::write_streams(std::string& packet) {
    for (std::size_t index = 0; index < kStreams; ++index) {
        if (const ngtcp2_ssize size = write_stream(index, packet); size != 0) return size;
    }
    return ngtcp2_conn_writev_stream(conn_, nullptr, nullptr, bytes_in(packet), packet.size(),
                                     nullptr, NGTCP2_WRITE_STREAM_FLAG_NONE, -1, nullptr, 0, now());
}

void QuicClient::write(std::string_view bytes) {
    Stream& stream = streams_.at(selected_);
    if (!stream.finishing && !bytes.empty())
        stream.unsent.emplace_back(written_.emplace_back(bytes));
}

void QuicClient::reset() {
    if (error != 0) return;
#if NGTCP2_VERSION_NUM >= 0x010000
    ngtcp2_conn_shutdown_stream_write(conn_, 0, stream_id(selected_), 1);
#else
    ngtcp2_conn_shutdown_stream_write(conn_, stream_id(selected_), 1);
#endif
}

void QuicClient::stop_reading() {
    if (error != 0) return;
#if NGTCP2_VERSION_NUM >= 0x010000
    ngtcp2_conn_shutdown_stream_read(conn_, 0, stream_id(selected_), 1);
#else
    ngtcp2_conn_shutdown_stream_read(conn_, stream_id(selected_), 1);
#endif
}

void QuicClient::grant_credit() {
    for (std::size_t index = 0; index < kStreams && error == 0; ++index) {
        const std::size_t size = received.at(index).size();
        const std::size_t bytes = size - std::exchange(streams_.at(index).credited, size);
        if (bytes == 0) continue;
        ngtcp2_conn_extend_max_stream_offset(conn_, stream_id(index), bytes);
        ngtcp2_conn_extend_max_offset(conn_, bytes);
    }
}

void QuicClient::send_frames(std::string_view frames) {
    frames_.emplace_back(kCarrierMarker).append(frames.substr(0, kFramesMax));
}

void QuicClient::patch_next_packet(std::size_t offset, std::string_view bytes) {
    patch_offset_ = offset;
    patch_ = bytes;
}

void QuicClient::update_keys() {
    if (confirmed && error == 0) ngtcp2_conn_initiate_key_update(conn_, now());
}

void QuicClient::migrate() {
    if (!confirmed || error != 0) return;
    ++local_.sin_port;
    const ngtcp2_path next = path();
    if (ngtcp2_conn_initiate_immediate_migration(conn_, &next, now()) != 0) --local_.sin_port;
}

}  // namespace quorate::broker::test
