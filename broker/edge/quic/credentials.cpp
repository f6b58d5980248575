#include "broker/edge/quic/credentials.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <unistd.h>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include "broker/edge/quic/handshake.h"
#include "proto/base/ascii.h"
#include "proto/base/assert.h"

namespace quorate::broker::quic {
namespace {

// OpenSSL's name and that of GnuTLS.
using NamePair = std::pair<const char*, const char*>;

// RFC 9001 §5.3 rules out TLS_AES_128_CCM_8_SHA256.
constexpr std::array<NamePair, 4> kSuiteNames = {{
    {"TLS_AES_128_GCM_SHA256", "AES-128-GCM"},
    {"TLS_AES_256_GCM_SHA384", "AES-256-GCM"},
    {"TLS_CHACHA20_POLY1305_SHA256", "CHACHA20-POLY1305"},
    {"TLS_AES_128_CCM_SHA256", "AES-128-CCM"},
}};
constexpr std::array<NamePair, 14> kGroupNames = {{
    {"X25519", "GROUP-X25519"},
    {"X448", "GROUP-X448"},
    {"P-256", "GROUP-SECP256R1"},
    {"prime256v1", "GROUP-SECP256R1"},
    {"secp256r1", "GROUP-SECP256R1"},
    {"P-384", "GROUP-SECP384R1"},
    {"secp384r1", "GROUP-SECP384R1"},
    {"P-521", "GROUP-SECP521R1"},
    {"secp521r1", "GROUP-SECP521R1"},
    {"ffdhe2048", "GROUP-FFDHE2048"},
    {"ffdhe3072", "GROUP-FFDHE3072"},
    {"ffdhe4096", "GROUP-FFDHE4096"},
    {"ffdhe6144", "GROUP-FFDHE6144"},
    {"ffdhe8192", "GROUP-FFDHE8192"},
}};
constexpr std::string_view kUsualSuites =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr std::string_view kUsualGroups = "X25519:P-256:P-384:P-521";

Error unusable(std::string_view option, std::string_view why) {
    return {ErrorCode::InvalidArgument, fmt::format("QUIC cannot use tls.{}: {}", option, why)};
}

// Appends the list's names to a priority string of GnuTLS.
Status translate(std::string_view option, std::string_view list, std::span<const NamePair> known,
                 std::string& priority) {
    while (!list.empty()) {
        const std::string name(list.substr(0, list.find_first_of(":,; \t\n")));
        list.remove_prefix(std::min(list.size(), name.size() + 1));
        if (name.empty()) continue;
        const auto found = std::ranges::find_if(
            known, [&name](const NamePair& each) { return equals_without_case(each.first, name); });
        if (found == known.end())
            return unusable(option, fmt::format("{} is not supported; remove it", name));
        priority += fmt::format(":+{}", found->second);
    }
    return {};
}

// An object of OpenSSL in DER. Wiped at the end, since it may be a key.
class Der {
  public:
    explicit Der(const X509* certificate) { keep(i2d_X509(certificate, &datum_.data)); }
    explicit Der(const EVP_PKEY* key) {
        PKCS8_PRIV_KEY_INFO* const info = EVP_PKEY2PKCS8(key);
        if (info != nullptr) keep(i2d_PKCS8_PRIV_KEY_INFO(info, &datum_.data));
        PKCS8_PRIV_KEY_INFO_free(info);
    }
    ~Der() { OPENSSL_clear_free(datum_.data, datum_.size); }
    Der(const Der&) = delete;
    Der& operator=(const Der&) = delete;

    [[nodiscard]] const gnutls_datum_t* get() const { return &datum_; }

  private:
    void keep(int size) { datum_.size = static_cast<unsigned>(std::max(size, 0)); }

    gnutls_datum_t datum_{};
};

// What OpenSSL would send: without a chain in the file, it completes one from the authorities.
std::vector<std::unique_ptr<Der>> chain_of(SSL_CTX* context) {
    std::vector<std::unique_ptr<Der>> chain;
    X509* const leaf = SSL_CTX_get0_certificate(context);
    chain.push_back(std::make_unique<Der>(leaf));
    STACK_OF(X509)* issuers = nullptr;
    SSL_CTX_get0_chain_certs(context, &issuers);
    for (int i = 0; i < sk_X509_num(issuers); ++i)
        chain.push_back(std::make_unique<Der>(sk_X509_value(issuers, i)));
    if (chain.size() > 1) return chain;
    X509_STORE_CTX* const builder = X509_STORE_CTX_new();
    if (builder != nullptr &&
        X509_STORE_CTX_init(builder, SSL_CTX_get_cert_store(context), leaf, nullptr) == 1) {
        X509_verify_cert(builder);  // an incomplete chain is sent as well
        const STACK_OF(X509)* const built = X509_STORE_CTX_get0_chain(builder);
        for (int i = 1; i < sk_X509_num(built); ++i)
            chain.push_back(std::make_unique<Der>(sk_X509_value(built, i)));
    }
    X509_STORE_CTX_free(builder);
    ERR_clear_error();
    return chain;
}

}  // namespace

Credentials::Credentials(Passkey, std::shared_ptr<const TlsContext> context)
    : context_(std::move(context)) {
    const int failed = gnutls_certificate_allocate_credentials(&certificates_);
    ASSERT(failed == 0, "out of memory");
    Handshake::install(certificates_);
}

Credentials::~Credentials() {
    for (Identity& identity : identities_) {
        for (gnutls_pcert_st& certificate : identity.chain)
            gnutls_pcert_deinit(&certificate);
        gnutls_privkey_deinit(identity.key);
    }
    gnutls_certificate_free_credentials(certificates_);
    if (priority_ != nullptr) gnutls_priority_deinit(priority_);
}

Result<std::shared_ptr<const Credentials>> Credentials::create(
    std::shared_ptr<const TlsContext> context) {
    if (context == nullptr) return Error{ErrorCode::InvalidArgument, "QUIC requires tls.cert"};
    const TlsOptions& options = context->options();
    if (!options.psk_file.empty())
        return unusable("psk_file", "pre-shared keys are not supported; use certificates");
    if (options.max_version != TlsVersion::Tls13)
        return unusable("max_version", "it requires TLS 1.3");
    auto made = std::make_shared<Credentials>(Passkey{}, std::move(context));
    if (Status status = made->set_priority(); !status) return status.error();
    for (const auto& source : made->context_->identities()) {
        if (Status status = made->add_identity(*source); !status) return status.error();
    }
    made->announce_authorities();
    return std::shared_ptr<const Credentials>(std::move(made));
}

// The client's order decides: with the server's, GnuTLS spends a round trip on asking for another
// key share.
Status Credentials::set_priority() {
    const TlsOptions& options = context_->options();
    std::string text =
        "NORMAL:%DISABLE_TLS13_COMPAT_MODE:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:-GROUP-ALL";
    const std::string_view suites =
        options.ciphersuites.empty() ? kUsualSuites : options.ciphersuites;
    const std::string_view groups = options.groups.empty() ? kUsualGroups : options.groups;
    if (Status status = translate("ciphersuites", suites, kSuiteNames, text); !status)
        return status;
    if (Status status = translate("groups", groups, kGroupNames, text); !status) return status;
    if (const int code = gnutls_priority_init(&priority_, text.c_str(), nullptr); code != 0) {
        priority_ = nullptr;
        return unusable("ciphersuites and tls.groups", gnutls_strerror(code));
    }
    return {};
}

Status Credentials::add_identity(const TlsIdentity& source) {
    const bool first = identities_.empty();
    const auto chain = chain_of(source.context());
    Identity& identity = identities_.emplace_back();
    identity.source = &source;
    for (const auto& certificate : chain) {
        gnutls_pcert_st imported{};
        const int code =
            gnutls_pcert_import_x509_raw(&imported, certificate->get(), GNUTLS_X509_FMT_DER, 0);
        if (code != 0) return unusable(first ? "cert" : "sni", gnutls_strerror(code));
        identity.chain.push_back(imported);
    }
    const Der key(SSL_CTX_get0_privatekey(source.context()));
    int code = gnutls_privkey_init(&identity.key);
    if (code == 0) {
        code = gnutls_privkey_import_x509_raw(identity.key, key.get(), GNUTLS_X509_FMT_DER, nullptr,
                                              GNUTLS_PKCS_PLAIN);
    }
    if (code != 0) return unusable(first ? "key" : "sni", gnutls_strerror(code));
    return {};
}

// GnuTLS names its trusted authorities to clients, which choose their certificate by them. It
// verifies nothing with them.
void Credentials::announce_authorities() {
    const STACK_OF(X509_NAME)* const names = SSL_CTX_get_client_CA_list(context_->get());
    if (sk_X509_NAME_num(names) <= 0) return;
    STACK_OF(X509)* const held = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context_->get()));
    for (int i = 0; i < sk_X509_num(held); ++i) {
        const Der authority(sk_X509_value(held, i));
        gnutls_certificate_set_x509_trust_mem(certificates_, authority.get(), GNUTLS_X509_FMT_DER);
    }
    sk_X509_pop_free(held, X509_free);
}

const Credentials::Identity& Credentials::identity_for(std::string_view name) const {
    if (name.empty() || identities_.size() == 1) return identities_.front();
    const auto found = std::ranges::find_if(
        identities_, [name](const Identity& each) { return each.source->names(name); });
    return found != identities_.end() ? *found : identities_.front();
}

Secret Credentials::reset_secret() const {
    std::array<char, 256> host{};
    gethostname(host.data(), host.size() - 1);
    const std::string label = fmt::format("quorate stateless reset {}", host.data());
    const Der key(SSL_CTX_get0_privatekey(context_->get()));
    Secret secret{};
    if (gnutls_hmac_fast(GNUTLS_MAC_SHA256, key.get()->data, key.get()->size, label.data(),
                         label.size(), secret.data()) != 0) {
        fill_random(secret);
    }
    return secret;
}

}  // namespace quorate::broker::quic
