#include "broker/net/stages/tls_context.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include "broker/net/stages/tls_stream.h"
#include "proto/base/hash.h"

namespace quorate::broker {

namespace {

// TLS 1.2: forward secrecy and authenticated encryption only (RFC 9325 §4.2). TLS 1.3 has no other.
constexpr const char* kCiphers12 = "ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr const char* kGroups = "X25519:P-256";
constexpr std::string_view kSessionIdContext = "quorate";
// The same of a shared key, for devices that do not speak 1.3.
constexpr const char* kCiphers12Psk = "ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE-PSK-CHACHA20-POLY1305";

// In the place of a callback, without which OpenSSL would ask the terminal.
void* no_password() {
    return const_cast<char*>("");
}

using X509Ptr = std::unique_ptr<X509, decltype(&X509_free)>;
using PrivateKeyPtr = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using BioPtr = std::unique_ptr<BIO, decltype(&BIO_free_all)>;

// Null when there is none; OpenSSL's queue says why.
X509* read_certificate(const std::string& file) {
    const BioPtr in(BIO_new_file(file.c_str(), "re"), BIO_free_all);
    return in ? PEM_read_bio_X509(in.get(), nullptr, nullptr, no_password()) : nullptr;
}

// A list has to speak of the client's certificate; of the authorities above it one may.
int list_is_optional_above(int good, X509_STORE_CTX* chain) noexcept {
    if (good == 1 || X509_STORE_CTX_get_error(chain) != X509_V_ERR_UNABLE_TO_GET_CRL ||
        X509_STORE_CTX_get_error_depth(chain) == 0) {
        return good;
    }
    X509_STORE_CTX_set_error(chain, X509_V_OK);
    return 1;
}

Status load_client_authority(SSL_CTX* context, const TlsOptions& options) {
    if (options.verify_client == ClientCertificate::None) return {};
    if (options.ca_file.empty()) {
        return Error{ErrorCode::InvalidArgument,
                     "TLS: verify_client requires a CA file; set the ca option"};
    }
    if (SSL_CTX_load_verify_file(context, options.ca_file.c_str()) != 1)
        return unusable_file("ca", options.ca_file);
    STACK_OF(X509_NAME)* names = SSL_load_client_CA_file(options.ca_file.c_str());
    if (names == nullptr) return unusable_file("ca", options.ca_file);
    SSL_CTX_set_client_CA_list(context, names);  // takes them over
    if (!options.crl_file.empty()) {
        X509_STORE* store = SSL_CTX_get_cert_store(context);
        X509_LOOKUP* lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());
        if (lookup == nullptr ||
            X509_load_crl_file(lookup, options.crl_file.c_str(), X509_FILETYPE_PEM) < 1)
            return unusable_file("crl", options.crl_file);
        X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    }
    int mode = SSL_VERIFY_PEER;
    if (options.verify_client == ClientCertificate::Require)
        mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_CTX_set_verify(context, mode, list_is_optional_above);
    return {};
}

bool set_rules(SSL_CTX* context, const char* ciphers) {
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                     SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    // An idle connection gives its record buffers back: 22 KB instead of 55.
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);  // tickets only
    SSL_CTX_set_num_tickets(context, 1);
    SSL_CTX_set_default_passwd_cb_userdata(context, no_password());
    return SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
           SSL_CTX_set_cipher_list(context, ciphers) == 1 &&
           SSL_CTX_set1_groups_list(context, kGroups) == 1 &&
           SSL_CTX_set_max_early_data(context, 0) == 1 &&
           SSL_CTX_set_session_id_context(
               context, reinterpret_cast<const unsigned char*>(kSessionIdContext.data()),
               static_cast<unsigned>(kSessionIdContext.size())) == 1;
}

uint64_t mark_of_bytes(const unsigned char* bytes, std::size_t size, uint64_t seed) {
    return hash64({reinterpret_cast<const char*>(bytes), size}, seed) | 1U;
}

// What names a certificate in a revocation list (RFC 5280 §5.1.2.6).
uint64_t mark_of_serial(const X509_NAME* issuer, const ASN1_INTEGER* serial) {
    return mark_of_bytes(ASN1_STRING_get0_data(serial),
                         static_cast<std::size_t>(ASN1_STRING_length(serial)),
                         X509_NAME_hash_ex(issuer, nullptr, nullptr, nullptr));
}

std::vector<uint64_t> revoked_marks(SSL_CTX* context) {
    std::vector<uint64_t> marks;
    const auto* const held = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(held); ++i) {
        X509_CRL* const list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(held, i));
        if (list == nullptr) continue;
        const auto* const entries = X509_CRL_get_REVOKED(list);
        for (int at = 0; at < sk_X509_REVOKED_num(entries); ++at) {
            const auto* serial = X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, at));
            marks.push_back(mark_of_serial(X509_CRL_get_issuer(list), serial));
        }
    }
    std::ranges::sort(marks);
    return marks;
}

using Identities = std::vector<std::unique_ptr<TlsIdentity>>;

// The certificate for the name that the client asks for; the first one for any other name.
int choose(SSL* ssl, int*, void* identities) noexcept {
    const char* const name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    if (name == nullptr) return SSL_TLSEXT_ERR_NOACK;
    for (const auto& identity : *static_cast<const Identities*>(identities)) {
        if (!identity->names(name)) continue;
        SSL_set_SSL_CTX(ssl, identity->context());
        break;
    }
    return SSL_TLSEXT_ERR_OK;
}

}  // namespace

TlsContext::~TlsContext() {
    BIO_meth_free(bio_method_);
}

Status TlsContext::add(const TlsIdentityFiles& files, const TlsOptions& options) {
    TlsIdentity& identity = *identities_.emplace_back(std::make_unique<TlsIdentity>());
    SSL_CTX* const context = identity.context();
    if (context == nullptr ||
        !set_rules(context, psk_keys_ != nullptr ? kCiphers12Psk : kCiphers12) ||
        !ticket_keys_->install(context)) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("TLS: OpenSSL rejected the settings: {}", openssl_reason())};
    }
    if (psk_keys_ != nullptr) psk_keys_->install(context);
    const bool shown = psk_keys_ == nullptr || !files.certificate_file.empty();
    if (Status status = shown ? identity.load(files) : Status(); !status) return status;
    return load_client_authority(context, options);
}

Result<std::shared_ptr<const TlsContext>> TlsContext::create(const TlsOptions& options) {
    ERR_clear_error();
    auto made = std::make_shared<TlsContext>(Passkey{});
    made->bio_method_ = TlsStream::make_bio_method();
    if (made->bio_method_ == nullptr)
        return Error{ErrorCode::InvalidArgument, "TLS: out of memory"};
    made->ticket_keys_ = std::make_unique<TicketKeys>();
    if (!options.psk_file.empty()) {
        auto keys = PskKeys::load(options.psk_file);
        if (!keys) return keys.error();
        made->psk_keys_ = std::move(keys).value();
    }
    if (Status status = made->add(options, options); !status) return status.error();
    for (const TlsIdentityFiles& other : options.others) {
        if (Status status = made->add(other, options); !status) return status.error();
    }
    if (!options.others.empty()) {
        SSL_CTX_set_tlsext_servername_callback(made->get(), choose);
        SSL_CTX_set_tlsext_servername_arg(made->get(), &made->identities_);
    }
    made->revoked_ = revoked_marks(made->get());
    return std::shared_ptr<const TlsContext>(std::move(made));
}

bool TlsContext::revokes(X509* certificate) const {
    if (certificate == nullptr) return false;
    const auto* const held = X509_STORE_get0_objects(SSL_CTX_get_cert_store(get()));
    for (int i = 0; i < sk_X509_OBJECT_num(held); ++i) {
        X509_CRL* const list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(held, i));
        X509_REVOKED* entry = nullptr;
        if (list != nullptr && X509_CRL_get0_by_cert(list, &entry, certificate) == 1) return true;
    }
    return false;
}

std::string_view TlsContext::shared_key(std::string_view identity) const {
    return psk_keys_ != nullptr ? psk_keys_->find(identity) : std::string_view();
}

uint64_t TlsContext::mark_of(const X509& certificate) {
    return mark_of_serial(X509_get_issuer_name(&certificate), X509_get0_serialNumber(&certificate));
}

bool TlsContext::revokes_marked(uint64_t mark) const {
    return std::ranges::binary_search(revoked_, mark);
}

uint64_t TlsContext::shared_key_mark(std::string_view identity) const {
    const std::string_view key = shared_key(identity);
    if (key.empty()) return 0;
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(reinterpret_cast<const unsigned char*>(key.data()), key.size(), digest.data());
    return mark_of_bytes(digest.data(), digest.size(), hash64(identity));
}

std::vector<TlsFault> check_tls_files(const TlsOptions& options) {
    using Option = TlsFault::Option;
    std::vector<TlsFault> faults;
    const auto add = [&](Option option, std::string_view expected, const std::string& file) {
        const std::string reason = openssl_reason();
        faults.push_back(
            {option, fmt::format("expected {} in \"{}\": {}", expected, file, reason)});
    };
    ERR_clear_error();
    X509Ptr leaf(nullptr, X509_free);
    if (const std::string& file = options.certificate_file; !file.empty()) {
        leaf.reset(read_certificate(file));
        if (!leaf) add(Option::Certificate, "a PEM certificate", file);
    }
    if (const std::string& file = options.key_file; !file.empty()) {
        const std::string& password = options.key_password_file;
        const PrivateKeyPtr key(read_private_key(file, password), EVP_PKEY_free);
        if (!key) {
            add(Option::Key,
                password.empty() ? "an unencrypted PEM private key (or set key_password_file)"
                                 : "a PEM private key that key_password_file decrypts",
                file);
        } else if (leaf && X509_check_private_key(leaf.get(), key.get()) != 1) {
            add(Option::Key, "the private key that matches the certificate", file);
        }
    }
    if (const std::string& file = options.ca_file; !file.empty()) {
        const X509Ptr authority(read_certificate(file), X509_free);
        if (!authority) add(Option::Authority, "PEM CA certificates", file);
    }
    if (const std::string& file = options.crl_file; !file.empty()) {
        const BioPtr in(BIO_new_file(file.c_str(), "re"), BIO_free_all);
        X509_CRL* const list =
            in ? PEM_read_bio_X509_CRL(in.get(), nullptr, nullptr, no_password()) : nullptr;
        if (list == nullptr) add(Option::Revocations, "a PEM revocation list (CRL)", file);
        X509_CRL_free(list);
    }
    if (const std::string& file = options.psk_file; !file.empty()) {
        if (const auto keys = PskKeys::load(file); !keys) {
            faults.push_back(
                {Option::PresharedKeys, "expected valid pre-shared keys: " + keys.error().message});
        }
    }
    for (const TlsIdentityFiles& other : options.others) {
        TlsIdentity identity;
        if (const Status read = identity.load(other); !read) {
            faults.push_back({Option::Other,
                              "expected an SNI certificate and its key: " + read.error().message});
        }
    }
    const bool complete = !options.certificate_file.empty() && !options.key_file.empty();
    if (!faults.empty() || !complete) return faults;
    // The rest of a chain, of a list of authorities, and what OpenSSL thinks of weak keys.
    if (auto made = TlsContext::create(options); !made) {
        faults.push_back(
            {Option::Certificate, "expected valid TLS files: " + made.error().message});
    }
    return faults;
}

std::shared_ptr<const TlsContext> TlsContextSlot::get() const {
    std::lock_guard lock(mutex_);
    return context_;
}

Status TlsContextSlot::reload(const TlsOptions& options) {
    Result<std::shared_ptr<const TlsContext>> made = TlsContext::create(options);
    if (!made) return made.error();
    std::lock_guard lock(mutex_);
    context_ = std::move(made).value();
    return {};
}

}  // namespace quorate::broker
