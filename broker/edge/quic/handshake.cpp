#include "broker/edge/quic/handshake.h"

#include <array>
#include <string_view>
#include <utility>

#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include "broker/edge/quic/ngtcp2_adapter.h"
#include "broker/net/stages/tls_peer.h"
#include "proto/base/assert.h"

namespace quorate::broker::quic {
namespace {

// Of the TLS 1.3 suite with this cipher (RFC 8446 §B.4).
uint16_t suite_number(gnutls_cipher_algorithm_t cipher) {
    if (cipher == GNUTLS_CIPHER_AES_128_GCM) return 0x1301;
    if (cipher == GNUTLS_CIPHER_AES_256_GCM) return 0x1302;
    if (cipher == GNUTLS_CIPHER_CHACHA20_POLY1305) return 0x1303;
    return cipher == GNUTLS_CIPHER_AES_128_CCM ? 0x1304 : 0;
}

constexpr std::string_view kAlpn = "mqtt";

gnutls_datum_t datum_of(std::string_view bytes) {
    // GnuTLS only reads it.
    return {reinterpret_cast<unsigned char*>(const_cast<char*>(bytes.data())),
            static_cast<unsigned>(bytes.size())};
}

struct FreeCertificates {
    void operator()(STACK_OF(X509) * all) const { sk_X509_pop_free(all, X509_free); }
};
using CertificateStack = std::unique_ptr<STACK_OF(X509), FreeCertificates>;

// Null if one is malformed.
CertificateStack parse_certificates(std::span<const gnutls_datum_t> shown) {
    CertificateStack all(sk_X509_new_null());
    for (const gnutls_datum_t& der : shown) {
        const unsigned char* at = der.data;
        X509* const certificate = d2i_X509(nullptr, &at, der.size);
        if (certificate == nullptr || at != der.data + der.size ||
            sk_X509_push(all.get(), certificate) <= 0) {
            X509_free(certificate);
            return nullptr;
        }
    }
    return all;
}

// As libssl verifies a client of this context. Returns an X509_V_ code.
int verify_chain(SSL_CTX* context, STACK_OF(X509) * shown, ClientIdentity& into) {
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(
        X509_STORE_CTX_new(), X509_STORE_CTX_free);
    X509* const leaf = sk_X509_value(shown, 0);
    if (check == nullptr ||
        X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), leaf, shown) != 1) {
        return X509_V_ERR_OUT_OF_MEM;
    }
    X509_VERIFY_PARAM* const parameters = X509_STORE_CTX_get0_param(check.get());
    X509_VERIFY_PARAM_set_auth_level(parameters, SSL_CTX_get_security_level(context));
    X509_STORE_CTX_set_default(check.get(), "ssl_client");
    X509_VERIFY_PARAM_set1(parameters, SSL_CTX_get0_param(context));
    if (const auto callback = SSL_CTX_get_verify_callback(context))
        X509_STORE_CTX_set_verify_cb(check.get(), callback);
    if (X509_verify_cert(check.get()) != 1) {
        const int code = X509_STORE_CTX_get_error(check.get());
        return code != X509_V_OK ? code : X509_V_ERR_UNSPECIFIED;
    }
    const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check.get());
    for (int i = 0; i < sk_X509_num(chain); ++i) {
        X509_up_ref(sk_X509_value(chain, i));
        into.chain.push_back(sk_X509_value(chain, i));
    }
    into.peer = describe_certificate(*leaf, true);
    return X509_V_OK;
}

}  // namespace

ClientIdentity::~ClientIdentity() {
    for (X509* certificate : chain)
        X509_free(certificate);
}

struct Handshake::State {
    // The session's own pointer belongs to ngtcp2; that of the unused session cache is free.
    static State& of(gnutls_session_t session) {
        return *static_cast<State*>(gnutls_db_get_ptr(session));
    }

    // GnuTLS lets a client pass that offers no protocol at all.
    static int check_client_hello(gnutls_session_t session, unsigned, unsigned, unsigned,
                                  const gnutls_datum_t*) noexcept {
        // RFC 9001 §8.2. ngtcp2 0.12 goes on without them, and then aborts the process.
        if (!has_peer_parameters(session)) return GNUTLS_E_MISSING_EXTENSION;
        gnutls_datum_t selected{};
        if (gnutls_alpn_get_selected_protocol(session, &selected) == 0) return 0;
        return GNUTLS_E_NO_APPLICATION_PROTOCOL;
    }

    static int choose_certificate(gnutls_session_t session, const gnutls_cert_retr_st*,
                                  gnutls_pcert_st** chain, unsigned* chain_size,
                                  gnutls_ocsp_data_st** ocsp, unsigned* ocsp_size,
                                  gnutls_privkey_t* key, unsigned* flags) noexcept {
        State& state = of(session);
        std::array<char, 256> name{};
        std::size_t size = name.size();
        unsigned type = 0;
        if (gnutls_server_name_get(session, name.data(), &size, &type, 0) != 0) size = 0;
        const Credentials::Identity& identity =
            state.credentials->identity_for({name.data(), size});
        *chain = const_cast<gnutls_pcert_st*>(identity.chain.data());
        *chain_size = static_cast<unsigned>(identity.chain.size());
        *key = identity.key;
        *flags = 0;
        state.status.response = datum_of(identity.source->status_now());
        *ocsp_size = state.status.response.size > 0 ? 1 : 0;
        *ocsp = *ocsp_size > 0 ? &state.status : nullptr;
        return 0;
    }

    static int verify_client(gnutls_session_t session) noexcept {
        State& state = of(session);
        unsigned count = 0;
        const gnutls_datum_t* const shown = gnutls_certificate_get_peers(session, &count);
        if (shown == nullptr || count == 0) return 0;  // see finish()
        const CertificateStack parsed = parse_certificates({shown, count});
        const int code = parsed != nullptr
                             ? verify_chain(state.trust->get(), parsed.get(), *state.client)
                             : X509_V_ERR_CERT_REJECTED;
        ERR_clear_error();
        if (code == X509_V_OK) return 0;
        state.refusal = std::string("certificate verify failed (client certificate: ") +
                        X509_verify_cert_error_string(code) + ")";
        return GNUTLS_E_CERTIFICATE_ERROR;
    }

    std::shared_ptr<const Credentials> credentials;
    std::shared_ptr<const TlsContext> trust;
    gnutls_session_t tls = nullptr;
    gnutls_ocsp_data_st status{};
    std::unique_ptr<ClientIdentity> client = std::make_unique<ClientIdentity>();
    std::string refusal;
};

void Handshake::install(gnutls_certificate_credentials_st* certificates) {
    gnutls_certificate_set_retrieve_function3(certificates, State::choose_certificate);
}

Handshake::Handshake(std::shared_ptr<const Credentials> credentials,
                     std::shared_ptr<const TlsContext> trust)
    : state_(std::make_unique<State>()) {
    state_->credentials = std::move(credentials);
    state_->trust = std::move(trust);
    gnutls_session_t& tls = state_->tls;
    const gnutls_datum_t alpn = datum_of(kAlpn);
    // Without tickets there is no resumption, and so no 0-RTT.
    const bool made =
        gnutls_init(&tls, GNUTLS_SERVER | GNUTLS_NO_TICKETS | GNUTLS_NO_END_OF_EARLY_DATA) == 0 &&
        gnutls_priority_set(tls, state_->credentials->priority()) == 0 &&
        gnutls_credentials_set(tls, GNUTLS_CRD_CERTIFICATE, state_->credentials->certificates()) ==
            0 &&
        gnutls_alpn_set_protocols(tls, &alpn, 1, GNUTLS_ALPN_MANDATORY) == 0;
    ASSERT(made, "out of memory");
    gnutls_db_set_ptr(tls, state_.get());
    gnutls_handshake_set_timeout(tls, 0);  // limits.connect_timeout applies
    gnutls_handshake_set_hook_function(tls, GNUTLS_HANDSHAKE_CLIENT_HELLO, GNUTLS_HOOK_POST,
                                       State::check_client_hello);
    const ClientCertificate wanted = state_->trust->options().verify_client;
    if (wanted == ClientCertificate::None) return;
    gnutls_certificate_server_set_request(
        tls, wanted == ClientCertificate::Require ? GNUTLS_CERT_REQUIRE : GNUTLS_CERT_REQUEST);
    gnutls_session_set_verify_function(tls, State::verify_client);
}

Handshake::~Handshake() {
    gnutls_deinit(state_->tls);
}

gnutls_session_int* Handshake::session() const {
    return state_->tls;
}

std::unique_ptr<ClientIdentity> Handshake::finish() {
    if (state_->trust->options().verify_client == ClientCertificate::Require &&
        state_->client->chain.empty()) {
        state_->refusal = "the client sent no certificate";
        return nullptr;
    }
    state_->client->peer.version = TLS1_3_VERSION;
    state_->client->peer.cipher = suite_number(gnutls_cipher_get(state_->tls));
    return std::move(state_->client);
}

const std::string& Handshake::refusal() const {
    return state_->refusal;
}

}  // namespace quorate::broker::quic
