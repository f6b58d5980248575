#include "broker/edge/quic/ngtcp2_adapter.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <gnutls/gnutls.h>
#include <ngtcp2/ngtcp2.h>
#include <ngtcp2/ngtcp2_crypto.h>
#include <ngtcp2/ngtcp2_crypto_gnutls.h>

#include <fmt/format.h>

#include "broker/edge/quic/abort_guard.h"
#include "proto/base/ascii.h"
#include "proto/base/assert.h"

namespace quorate::broker::quic {
namespace {

constexpr std::chrono::seconds kRetryTokenLifetime{15};
constexpr uint64_t kHandshakeBytesMax = 100U << 10U;  // OpenSSL's limit on a certificate chain
constexpr std::size_t kReceivedDatagramMax = 1'472;
constexpr uint8_t kLongForm = 0x80;  // in a packet's first byte

const uint8_t* raw(ByteView bytes) {
    return reinterpret_cast<const uint8_t*>(bytes.data());
}

uint8_t* raw(PacketBuffer& buffer) {
    return reinterpret_cast<uint8_t*>(buffer.data());
}

ByteView view_of(const uint8_t* data, std::size_t size) {
    return {reinterpret_cast<const std::byte*>(data), size};
}

// What differs between the versions.
#if NGTCP2_VERSION_NUM >= 0x010000
using Level = ngtcp2_encryption_level;
using CloseError = ngtcp2_ccerr;
constexpr Level kApplicationLevel = NGTCP2_ENCRYPTION_LEVEL_1RTT;
constexpr auto kTransportError = NGTCP2_CCERR_TYPE_TRANSPORT;
constexpr ngtcp2_duration kNoPings = UINT64_MAX;
constexpr auto set_transport_error = ngtcp2_ccerr_set_transport_error;
constexpr auto set_library_error = ngtcp2_ccerr_set_liberr;
constexpr auto set_alert_error = ngtcp2_ccerr_set_tls_alert;
constexpr auto set_application_error = ngtcp2_ccerr_set_application_error;

ByteView token_of(const ngtcp2_pkt_hd& header) {
    return view_of(header.token, header.tokenlen);
}

void set_token(ngtcp2_settings& settings, ByteView token) {
    settings.token = raw(token);
    settings.tokenlen = token.size();
    settings.token_type = NGTCP2_TOKEN_TYPE_RETRY;
}

void set_original_id(ngtcp2_transport_params& parameters, const ngtcp2_cid& id) {
    parameters.original_dcid = id;
    parameters.original_dcid_present = 1;
}

CloseError received_error(ngtcp2_conn* conn) {
    return *ngtcp2_conn_get_ccerr(conn);
}

ngtcp2_conn_info statistics_of(ngtcp2_conn* conn) {
    ngtcp2_conn_info statistics{};
    ngtcp2_conn_get_conn_info(conn, &statistics);
    return statistics;
}
#else
using Level = ngtcp2_crypto_level;
using CloseError = ngtcp2_connection_close_error;
constexpr Level kApplicationLevel = NGTCP2_CRYPTO_LEVEL_APPLICATION;
constexpr auto kTransportError = NGTCP2_CONNECTION_CLOSE_ERROR_CODE_TYPE_TRANSPORT;
constexpr ngtcp2_duration kNoPings = 0;
constexpr auto set_transport_error = ngtcp2_connection_close_error_set_transport_error;
constexpr auto set_library_error = ngtcp2_connection_close_error_set_transport_error_liberr;
constexpr auto set_alert_error = ngtcp2_connection_close_error_set_transport_error_tls_alert;
constexpr auto set_application_error = ngtcp2_connection_close_error_set_application_error;

ByteView token_of(const ngtcp2_pkt_hd& header) {
    return view_of(header.token.base, header.token.len);
}

void set_token(ngtcp2_settings& settings, ByteView token) {
    settings.token = {const_cast<uint8_t*>(raw(token)), token.size()};
}

void set_original_id(ngtcp2_transport_params& parameters, const ngtcp2_cid& id) {
    parameters.original_dcid = id;
}

CloseError received_error(ngtcp2_conn* conn) {
    CloseError error{};
    ngtcp2_conn_get_connection_close_error(conn, &error);
    return error;
}

ngtcp2_conn_stat statistics_of(ngtcp2_conn* conn) {
    ngtcp2_conn_stat statistics{};
    ngtcp2_conn_get_conn_stat(conn, &statistics);
    return statistics;
}
#endif

ngtcp2_tstamp ticks(Time time) {
    return static_cast<ngtcp2_tstamp>(time.count());
}

Time time_of(ngtcp2_tstamp stamp) {
    return Time(static_cast<Time::rep>(std::min(stamp, ticks(kNever))));
}

ngtcp2_cid cid_of(ByteView id) {
    ngtcp2_cid cid{};
    if (!id.empty()) ngtcp2_cid_init(&cid, raw(id), id.size());
    return cid;
}

ConnectionId id_of(const ngtcp2_cid& cid) {
    return ConnectionId(view_of(cid.data, cid.datalen));
}

ByteView written_part(const PacketBuffer& buffer, ngtcp2_ssize size) {
    return {buffer.data(), static_cast<std::size_t>(std::max<ngtcp2_ssize>(size, 0))};
}

ngtcp2_socklen store_address(const PeerAddress& address, uint32_t scope,
                             ngtcp2_sockaddr_union& into) {
    std::memset(&into, 0, sizeof(into));  // Retry tokens cover the padding
    if (address.family == PeerAddress::Family::V6) {
        into.in6.sin6_family = AF_INET6;
        into.in6.sin6_port = htons(address.port);
        into.in6.sin6_scope_id = scope;
        std::memcpy(&into.in6.sin6_addr, address.bytes.data(), sizeof(into.in6.sin6_addr));
        return sizeof(into.in6);
    }
    into.in.sin_family = AF_INET;
    into.in.sin_port = htons(address.port);
    std::memcpy(&into.in.sin_addr, address.bytes.data(), sizeof(into.in.sin_addr));
    return sizeof(into.in);
}

// It points into itself.
struct NativePath : ngtcp2_path_storage {
    NativePath() : ngtcp2_path_storage{} { ngtcp2_path_storage_zero(this); }
    explicit NativePath(const UdpPath& from) : NativePath() {
        path.local.addrlen = store_address(from.local, 0, local_addrbuf);
        path.remote.addrlen = store_address(from.peer, from.interface, remote_addrbuf);
    }
    NativePath(const NativePath&) = delete;
    NativePath& operator=(const NativePath&) = delete;
};

UdpPath path_of(const ngtcp2_path& path) {
    UdpPath made{PeerAddress::from(*path.remote.addr), PeerAddress::from(*path.local.addr), 0};
    if (path.remote.addr->sa_family == AF_INET6)
        made.interface = reinterpret_cast<const sockaddr_in6*>(path.remote.addr)->sin6_scope_id;
    return made;
}

// The local address is part of the key, or another listener with the same certificate would hand
// out this one's tokens (RFC 9000 §21.11).
bool make_reset_token(uint8_t* token, const Secret& secret, const PeerAddress& local,
                      const ngtcp2_cid& id) {
    std::array<uint8_t, sizeof(Secret) + sizeof(local.bytes) + sizeof(local.port)> key{};
    std::memcpy(key.data(), secret.data(), secret.size());
    std::memcpy(key.data() + secret.size(), local.bytes.data(), local.bytes.size());
    std::memcpy(key.data() + secret.size() + local.bytes.size(), &local.port, sizeof(local.port));
    return ngtcp2_crypto_generate_stateless_reset_token(token, key.data(), key.size(), &id) == 0;
}

std::string alert_text(uint64_t alert) {
    switch (alert) {
        case GNUTLS_A_NO_APPLICATION_PROTOCOL:
            return "no common application protocol; the client must offer the ALPN name mqtt";
        case GNUTLS_A_CERTIFICATE_REQUIRED:
            return "the client sent no certificate";
        case GNUTLS_A_HANDSHAKE_FAILURE:
            return "no common cipher suite, group or signature algorithm";
        default:
            break;
    }
    const char* const name =
        alert <= GNUTLS_A_MAX
            ? gnutls_alert_get_strname(static_cast<gnutls_alert_description_t>(alert))
            : nullptr;
    if (name == nullptr) return fmt::format("TLS alert {}", alert);
    std::string text = name + std::strlen("GNUTLS_A_");
    for (char& each : text)
        each = each == '_' ? ' ' : to_lower(each);
    return "TLS alert: " + text;
}

// ngtcp2 discards forged packets silently, and gives this callback no user data.
struct Reading {
    Engine::Read result = Engine::Read::Ignored;
    bool holds_close = false;
    uint8_t newest_number = 0;  // the low byte of the highest 1-RTT packet number
};
thread_local Reading reading;

bool begins_with_close(std::span<const uint8_t> frames) {
    constexpr uint8_t kPadding = 0;
    constexpr uint8_t kApplicationClose = 0x1d;
    const auto first = std::ranges::find_if(frames, [](uint8_t each) { return each != kPadding; });
    return first != frames.end() && *first == kApplicationClose;
}

int decrypt_and_note(uint8_t* into, const ngtcp2_crypto_aead* aead,
                     const ngtcp2_crypto_aead_ctx* context, const uint8_t* text, size_t text_size,
                     const uint8_t* nonce, size_t nonce_size, const uint8_t* header,
                     size_t header_size) noexcept {
    const int code = ngtcp2_crypto_decrypt_cb(into, aead, context, text, text_size, nonce,
                                              nonce_size, header, header_size);
    if (code == 0 && (header[0] & kLongForm) == 0) {
        const uint8_t number = header[header_size - 1];
        const auto ahead = static_cast<int8_t>(number - reading.newest_number);
        if (ahead > 1 && reading.holds_close &&
            begins_with_close({into, text_size - aead->max_overhead})) {
            reading.result = Engine::Read::CloseHeld;
            return NGTCP2_ERR_DECRYPT;
        }
        if (ahead > 0) reading.newest_number = number;
    }
    if (reading.result != Engine::Read::Accepted)
        reading.result = code == 0 ? Engine::Read::Accepted : Engine::Read::Forged;
    return code;
}

}  // namespace

Header parse_header(ByteView datagram) {
    ngtcp2_version_cid ids{};
    if (datagram.empty()) return {};
    const int code =
        ngtcp2_pkt_decode_version_cid(&ids, raw(datagram), datagram.size(), ConnectionId::kOwnSize);
    if (code != 0 && code != NGTCP2_ERR_VERSION_NEGOTIATION) return {};
    Header header{Header::Kind::Short, view_of(ids.dcid, ids.dcidlen),
                  view_of(ids.scid, ids.scidlen)};
    if ((raw(datagram)[0] & kLongForm) == 0) return header;
    if (ids.version != NGTCP2_PROTO_VER_V1) {
        if (ids.version == 0 || datagram.size() < kDatagramSize) return {};
        header.kind = Header::Kind::OtherVersion;
        return header;
    }
    ngtcp2_pkt_hd initial{};
    if (ngtcp2_accept(&initial, raw(datagram), datagram.size()) != 0) {
        constexpr uint8_t kTypeBits = 0x30;  // 0 in an Initial
        header.kind =
            (raw(datagram)[0] & kTypeBits) == 0 ? Header::Kind::BadInitial : Header::Kind::Long;
        return header;
    }
    header.kind = Header::Kind::Initial;
    const ByteView token = token_of(initial);
    if (!token.empty() && raw(token)[0] == NGTCP2_CRYPTO_TOKEN_MAGIC_RETRY)
        header.retry_token = token;
    return header;
}

ByteView write_version_negotiation(PacketBuffer& out, const Header& header) {
    const uint32_t version = NGTCP2_PROTO_VER_V1;
    constexpr uint8_t kFixedBit = 0x40;
    return written_part(
        out, ngtcp2_pkt_write_version_negotiation(
                 raw(out), out.size(), kFixedBit, raw(header.source), header.source.size(),
                 raw(header.destination), header.destination.size(), &version, 1));
}

ByteView write_refusal(PacketBuffer& out, const Header& header, Refusal why) {
    const ngtcp2_cid client = cid_of(header.source);
    const ngtcp2_cid server = cid_of(header.destination);
    const uint64_t code = why == Refusal::Busy ? NGTCP2_CONNECTION_REFUSED : NGTCP2_INVALID_TOKEN;
    return written_part(
        out, ngtcp2_crypto_write_connection_close(raw(out), out.size(), NGTCP2_PROTO_VER_V1,
                                                  &client, &server, code, nullptr, 0));
}

ByteView write_retry(PacketBuffer& out, const Header& header, const UdpPath& path,
                     const ConnectionId& next, const Secret& secret, Time now) {
    if (header.destination.size() < NGTCP2_MIN_INITIAL_DCIDLEN) return {};
    const NativePath native(path);
    const ngtcp2_cid client = cid_of(header.source);
    const ngtcp2_cid original = cid_of(header.destination);
    const ngtcp2_cid server = cid_of(next.view());
    std::array<uint8_t, NGTCP2_CRYPTO_MAX_RETRY_TOKENLEN> token{};
    const ngtcp2_ssize size = ngtcp2_crypto_generate_retry_token(
        token.data(), raw(secret), secret.size(), NGTCP2_PROTO_VER_V1, native.path.remote.addr,
        native.path.remote.addrlen, &server, &original, ticks(now));
    if (size < 0) return {};
    return written_part(
        out, ngtcp2_crypto_write_retry(raw(out), out.size(), NGTCP2_PROTO_VER_V1, &client, &server,
                                       &original, token.data(), static_cast<std::size_t>(size)));
}

std::optional<ConnectionId> verify_retry_token(const Header& header, const UdpPath& path,
                                               const Secret& secret, Time now) {
    const NativePath native(path);
    const ngtcp2_cid server = cid_of(header.destination);
    ngtcp2_cid original{};
    if (ngtcp2_crypto_verify_retry_token(
            &original, raw(header.retry_token), header.retry_token.size(), raw(secret),
            secret.size(), NGTCP2_PROTO_VER_V1, native.path.remote.addr, native.path.remote.addrlen,
            &server, ticks(kRetryTokenLifetime), ticks(now)) != 0) {
        return std::nullopt;
    }
    return id_of(original);
}

ByteView write_stateless_reset(PacketBuffer& out, const Header& header, const UdpPath& path,
                               const Secret& secret, std::size_t received) {
    // Smaller than its cause, so that two servers cannot reset each other for ever.
    constexpr std::size_t kSizeMax = 43;
    std::array<uint8_t, NGTCP2_STATELESS_RESET_TOKENLEN> token{};
    if (received <= token.size() + NGTCP2_MIN_STATELESS_RESET_RANDLEN) return {};
    if (!make_reset_token(token.data(), secret, path.local, cid_of(header.destination))) return {};
    const std::size_t size = std::min(kSizeMax, received - 1);
    std::array<std::byte, kSizeMax> noise{};
    fill_random(noise);
    return written_part(out, ngtcp2_pkt_write_stateless_reset(raw(out), size, token.data(),
                                                              raw(noise), size - token.size()));
}

struct Engine::State {
    State(Events& receiver, const Secret& secret, const PeerAddress& address)
        : events(receiver), reset_secret(secret), local(address) {}

    static State& of(void* user) { return *static_cast<State*>(user); }

    static int on_crypto_data(ngtcp2_conn* from, Level level, uint64_t offset, const uint8_t* data,
                              size_t size, void* user) noexcept {
        State& state = of(user);
        // A client has no TLS message to send after the handshake (RFC 9001 §4.4, §6).
        if (state.secured || level == kApplicationLevel || offset + size > kHandshakeBytesMax) {
            ngtcp2_conn_set_tls_alert(from, GNUTLS_A_UNEXPECTED_MESSAGE);
            return NGTCP2_ERR_CRYPTO;
        }
        state.hello_begun = true;
        if (!state.events.may_handshake()) return NGTCP2_ERR_CALLBACK_FAILURE;
        return ngtcp2_crypto_recv_crypto_data_cb(from, level, offset, data, size, user);
    }

    static int on_handshake_done(ngtcp2_conn* from, void* user) noexcept {
        of(user).secured = of(user).events.on_handshake_done();
        if (of(user).secured) return 0;
        ngtcp2_conn_set_tls_alert(from, GNUTLS_A_CERTIFICATE_REQUIRED);
        return NGTCP2_ERR_CALLBACK_FAILURE;
    }

    static int on_stream_opened(ngtcp2_conn*, int64_t stream, void* user) noexcept {
        of(user).events.on_stream_opened(stream);
        return 0;
    }

    static int on_stream_closed(ngtcp2_conn*, uint32_t, int64_t stream, uint64_t, void* user,
                                void*) noexcept {
        of(user).events.on_stream_closed(stream);
        return 0;
    }

    static int on_stream_data(ngtcp2_conn*, uint32_t flags, int64_t stream, uint64_t,
                              const uint8_t* data, size_t size, void* user, void*) noexcept {
        of(user).events.on_stream_data(stream, view_of(data, size),
                                       (flags & NGTCP2_STREAM_DATA_FLAG_FIN) != 0);
        return 0;
    }

    static int on_stream_reset(ngtcp2_conn*, int64_t stream, uint64_t, uint64_t, void* user,
                               void*) noexcept {
        of(user).events.on_stream_reset(stream);
        return 0;
    }

    static int on_acknowledged(ngtcp2_conn*, int64_t stream, uint64_t, uint64_t size, void* user,
                               void*) noexcept {
        of(user).events.on_acknowledged(stream, size);
        return 0;
    }

    static int on_path_validation(ngtcp2_conn*, uint32_t, const ngtcp2_path* path,
#if NGTCP2_VERSION_NUM >= 0x010000
                                  const ngtcp2_path*,
#endif
                                  ngtcp2_path_validation_result result, void* user) noexcept {
        if (result == NGTCP2_PATH_VALIDATION_RESULT_SUCCESS)
            of(user).events.on_path_validated(path_of(*path));
        return 0;
    }

    static int issue_id(ngtcp2_conn*, ngtcp2_cid* id, uint8_t* token, size_t, void* user) noexcept {
        State& state = of(user);
        *id = cid_of(state.events.issue_id().view());
        const bool made = make_reset_token(token, state.reset_secret, state.local, *id);
        return made ? 0 : NGTCP2_ERR_CALLBACK_FAILURE;
    }

    static int retire_id(ngtcp2_conn*, const ngtcp2_cid* id, void* user) noexcept {
        of(user).events.retire_id(id_of(*id));
        return 0;
    }

    static ngtcp2_callbacks callbacks() {
        ngtcp2_callbacks all{};
        all.recv_client_initial = ngtcp2_crypto_recv_client_initial_cb;
        all.encrypt = ngtcp2_crypto_encrypt_cb;
        all.decrypt = decrypt_and_note;
        all.hp_mask = ngtcp2_crypto_hp_mask_cb;
        all.update_key = ngtcp2_crypto_update_key_cb;
        all.delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb;
        all.delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb;
        all.get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb;
        all.version_negotiation = ngtcp2_crypto_version_negotiation_cb;
        all.rand = [](uint8_t* into, size_t size, const ngtcp2_rand_ctx*) {
            fill_random({reinterpret_cast<std::byte*>(into), size});
        };
        all.recv_crypto_data = on_crypto_data;
        all.handshake_completed = on_handshake_done;
        all.stream_open = on_stream_opened;
        all.stream_close = on_stream_closed;
        all.recv_stream_data = on_stream_data;
        all.stream_reset = on_stream_reset;
        all.acked_stream_data_offset = on_acknowledged;
        all.path_validation = on_path_validation;
        all.get_new_connection_id = issue_id;
        all.remove_connection_id = retire_id;
        return all;
    }

    // ngtcp2 asserts that time does not go back.
    ngtcp2_tstamp stamp(Time now) {
        latest = std::max(latest, now);
        return ticks(latest);
    }

    // For the calls that act on what a peer has sent. After an abort, `conn` is only freed.
    template <typename Call>
    auto guarded(Call call) {
        decltype(call()) result = NGTCP2_ERR_DROP_CONN;
        if (aborted) return result;
        const std::string_view cause = guard_against_abort([&] { result = call(); });
        if (cause.empty()) return result;
        aborted = true;
        failure = std::make_unique<Failure>(
            Failure{false, fmt::format("an assertion of ngtcp2 failed: {}", cause)});
        return result;
    }

    void fail(int code) {
        if (aborted) return;
        error = code;
        failure = std::make_unique<Failure>(describe(code));
    }

    [[nodiscard]] Failure describe(int code) const {
        switch (code) {
            case NGTCP2_ERR_DRAINING: {
                const CloseError said = received_error(conn);
                constexpr uint64_t kAlertMask = 0xff;
                if (said.type != kTransportError ||
                    (said.error_code & ~kAlertMask) != NGTCP2_CRYPTO_ERROR) {
                    return {true};
                }
                return {true, "the client gave up: " + alert_text(said.error_code & kAlertMask)};
            }
            case NGTCP2_ERR_IDLE_CLOSE:
            case NGTCP2_ERR_STREAM_SHUT_WR:  // after STOP_SENDING
            case NGTCP2_ERR_STREAM_NOT_FOUND:
                return {true};
            default:
                break;
        }
        const uint8_t alert = ngtcp2_conn_get_tls_alert(conn);
        return {false, alert != 0 ? alert_text(alert) : ngtcp2_strerror(code)};
    }

    Events& events;
    const Secret& reset_secret;
    PeerAddress local;
    ngtcp2_conn* conn = nullptr;
    ngtcp2_crypto_conn_ref reference{};
    std::unique_ptr<Failure> failure;
    Time latest{0};
    int error = 0;
    uint8_t newest_number = 0;  // see Reading
    bool hello_begun = false;
    bool secured = false;
    bool aborted = false;
};

Engine::Engine(Events& events, gnutls_session_int* tls, const Header& initial, const UdpPath& path,
               const Options& options, Time now)
    : state_(std::make_unique<State>(events, *options.reset_secret, path.local)) {
    ngtcp2_settings settings;
    ngtcp2_settings_default(&settings);
    settings.initial_ts = state_->stamp(now);
    settings.handshake_timeout = UINT64_MAX;  // limits.connect_timeout applies
    // This leaves path MTU discovery no size to probe. With no_pmtud, ngtcp2 aborts when a client
    // returns to its previous address while the new one is being validated.
    settings.max_tx_udp_payload_size = kDatagramSize;
    settings.ack_thresh = 1;  // the caller delays acknowledgements by not writing

    // No idle timeout: the MQTT keep-alive, which is not known yet, ends a silent client.
    ngtcp2_transport_params parameters;
    ngtcp2_transport_params_default(&parameters);
    parameters.initial_max_streams_bidi = options.streams;
    parameters.initial_max_stream_data_bidi_remote = options.receive_window;
    parameters.initial_max_data = options.receive_window;
    parameters.max_udp_payload_size = kReceivedDatagramMax;
    parameters.max_ack_delay = ticks(kMaxAckDelay);
    parameters.active_connection_id_limit = 7;  // one for each change of address in a round trip
    parameters.disable_active_migration = options.migration ? 0 : 1;
    set_original_id(parameters, cid_of(initial.destination));
    if (options.before_retry) {
        set_token(settings, initial.retry_token);
        set_original_id(parameters, cid_of(options.before_retry->view()));
        parameters.retry_scid = cid_of(initial.destination);
        parameters.retry_scid_present = 1;
    }
    const ngtcp2_cid client = cid_of(initial.source);
    ngtcp2_cid server{};
    parameters.stateless_reset_token_present =
        State::issue_id(nullptr, &server, parameters.stateless_reset_token, 0, state_.get()) == 0;

    static const ngtcp2_callbacks kCallbacks = State::callbacks();
    const NativePath native(path);
    const bool made =
        ngtcp2_conn_server_new(&state_->conn, &client, &server, &native.path, NGTCP2_PROTO_VER_V1,
                               &kCallbacks, &settings, &parameters, nullptr, state_.get()) == 0 &&
        ngtcp2_crypto_gnutls_configure_server_session(tls) == 0;
    ASSERT(made, "out of memory");
    state_->reference = {[](ngtcp2_crypto_conn_ref* to) { return State::of(to->user_data).conn; },
                         state_.get()};
    gnutls_session_set_ptr(tls, &state_->reference);
    ngtcp2_conn_set_tls_native_handle(state_->conn, tls);
}

Engine::~Engine() {
    (void)guard_against_abort([this] { ngtcp2_conn_del(state_->conn); });
}

const Engine::Failure* Engine::failure() const {
    return state_->failure.get();
}

Engine::Read Engine::read(const UdpPath& path, ByteView datagram, Time now, bool hold_close) {
    const NativePath native(path);
    reading = {Read::Ignored, hold_close, state_->newest_number};
    const int code = state_->guarded([&] {
        return ngtcp2_conn_read_pkt(state_->conn, &native.path, nullptr, raw(datagram),
                                    datagram.size(), state_->stamp(now));
    });
    state_->newest_number = reading.newest_number;
    // ngtcp2 gives up until it has the first byte of the ClientHello, but is unharmed. Some clients
    // repeat that only when a later packet is acknowledged, and none takes a second Retry.
    if ((code == NGTCP2_ERR_RETRY || code == NGTCP2_ERR_DROP_CONN) && !state_->hello_begun &&
        !state_->aborted) {
        return reading.result == Read::Accepted ? Read::BeforeHello : reading.result;
    }
    if (code != 0 && code != NGTCP2_ERR_DISCARD_PKT && code != NGTCP2_ERR_DECRYPT)
        state_->fail(code);
    return reading.result;
}

Engine::Written Engine::write(PacketBuffer& out, Time now) {
    NativePath native;
    const ngtcp2_ssize size = state_->guarded([&] {
        return ngtcp2_conn_write_pkt(state_->conn, &native.path, nullptr, raw(out), out.size(),
                                     state_->stamp(now));
    });
    if (size < 0) state_->fail(static_cast<int>(size));
    if (size <= 0) return {};
    return {written_part(out, size), path_of(native.path)};
}

Engine::Written Engine::write(PacketBuffer& out, int64_t stream, SendBuffer& from, bool fin,
                              Time now) {
    if (from.unsent() == 0 && !fin) return write(out, now);
    constexpr std::size_t kPiecesMax = 4;
    std::array<ByteView, kPiecesMax> views;
    std::array<ngtcp2_vec, kPiecesMax> pieces{};
    const std::size_t count = from.peek(views);
    std::size_t offered = 0;
    for (std::size_t i = 0; i < count; ++i) {
        pieces[i] = {const_cast<uint8_t*>(raw(views[i])), views[i].size()};
        offered += views[i].size();
    }
    fin = fin && offered == from.unsent();
    NativePath native;
    ngtcp2_ssize taken = -1;
    const ngtcp2_ssize size = state_->guarded([&] {
        return ngtcp2_conn_writev_stream(
            state_->conn, &native.path, nullptr, raw(out), out.size(), &taken,
            fin ? NGTCP2_WRITE_STREAM_FLAG_FIN : NGTCP2_WRITE_STREAM_FLAG_NONE, stream,
            pieces.data(), count, state_->stamp(now));
    });
    if (size == NGTCP2_ERR_STREAM_DATA_BLOCKED) return write(out, now);
    if (size == NGTCP2_ERR_STREAM_SHUT_WR && stream != kFirstStream) return {.stopped = true};
    if (size < 0) state_->fail(static_cast<int>(size));
    if (size <= 0) return {};
    from.mark_sent(static_cast<std::size_t>(std::max<ngtcp2_ssize>(taken, 0)));
    return {written_part(out, size), path_of(native.path), fin && std::cmp_equal(taken, offered)};
}

Engine::Written Engine::write_close(PacketBuffer& out, uint64_t code, std::string_view reason,
                                    Time now) {
    const int failed = state_->error;
    if (failed == NGTCP2_ERR_DRAINING || failed == NGTCP2_ERR_IDLE_CLOSE ||
        failed == NGTCP2_ERR_DROP_CONN || failed == NGTCP2_ERR_RETRY) {
        return {};
    }
    CloseError error{};
    if (const uint8_t alert = ngtcp2_conn_get_tls_alert(state_->conn); alert != 0) {
        set_alert_error(&error, alert, nullptr, 0);
    } else if (failed != 0 && !state_->failure->by_peer) {
        set_library_error(&error, failed, nullptr, 0);
    } else if (!state_->secured) {
        set_transport_error(&error, NGTCP2_CONNECTION_REFUSED, nullptr, 0);
    } else {
        set_application_error(&error, code, raw(as_bytes(reason)), reason.size());
    }
    NativePath native;
    const ngtcp2_ssize size = state_->guarded([&] {
        return ngtcp2_conn_write_connection_close(state_->conn, &native.path, nullptr, raw(out),
                                                  out.size(), &error, state_->stamp(now));
    });
    if (size <= 0) return {};
    return {written_part(out, size), path_of(native.path)};
}

// ngtcp2 tells of STOP_SENDING only by refusing a write. It refuses one of an impossible size in
// any case, before it reads or changes anything.
bool Engine::output_shut() {
    const ngtcp2_vec impossible{nullptr, NGTCP2_MAX_VARINT + 1};
    const ngtcp2_ssize refusal = state_->guarded([&] {
        return ngtcp2_conn_writev_stream(state_->conn, nullptr, nullptr, nullptr, 0, nullptr,
                                         NGTCP2_WRITE_STREAM_FLAG_NONE, kFirstStream, &impossible,
                                         1, ticks(state_->latest));
    });
    return refusal == NGTCP2_ERR_STREAM_SHUT_WR;
}

Time Engine::expiry() const {
    return time_of(ngtcp2_conn_get_expiry(state_->conn));
}

void Engine::handle_expiry(Time now) {
    const int code = state_->guarded(
        [&] { return ngtcp2_conn_handle_expiry(state_->conn, state_->stamp(now)); });
    if (code != 0) state_->fail(code);
}

void Engine::extend_receive_window(std::size_t bytes) {
    ngtcp2_conn_extend_max_stream_offset(state_->conn, kFirstStream, bytes);
    ngtcp2_conn_extend_max_offset(state_->conn, bytes);
}

void Engine::extend_stream_window(int64_t stream, std::size_t bytes) {
    ngtcp2_conn_extend_max_stream_offset(state_->conn, stream, bytes);
}

void Engine::allow_streams(std::size_t count) {
    ngtcp2_conn_extend_max_streams_bidi(state_->conn, count);
}

void Engine::set_ping_interval(Time interval) {
    ngtcp2_conn_set_keep_alive_timeout(state_->conn,
                                       interval > Time(0) ? ticks(interval) : kNoPings);
}

Time Engine::peer_idle_timeout() const {
    const ngtcp2_transport_params* peer = ngtcp2_conn_get_remote_transport_params(state_->conn);
    return peer != nullptr ? time_of(peer->max_idle_timeout) : Time(0);
}

std::size_t Engine::losses() const {
    return ngtcp2_conn_get_stream_loss_count(state_->conn, kFirstStream);
}

Time Engine::probe_timeout() const {
    return time_of(ngtcp2_conn_get_pto(state_->conn));
}

Time Engine::pacing_interval(std::size_t bytes) const {
    const auto statistics = statistics_of(state_->conn);
    return time_of(statistics.smoothed_rtt * bytes / (statistics.cwnd + statistics.cwnd / 4 + 1));
}

bool has_peer_parameters(gnutls_session_int* tls) {
    auto* const reference = static_cast<ngtcp2_crypto_conn_ref*>(gnutls_session_get_ptr(tls));
    if (reference == nullptr) return true;
    return ngtcp2_conn_get_remote_transport_params(reference->get_conn(reference)) != nullptr;
}

}  // namespace quorate::broker::quic
