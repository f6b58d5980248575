#include "broker/net/stages/tls_peer.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "proto/base/assert.h"
#include "proto/base/hex.h"

namespace quorate::broker {
namespace {

// Empty when the text has a zero in it: "admin\0.example.org" must not pass for "admin".
std::string text_of(const ASN1_STRING* value) {
    unsigned char* utf8 = nullptr;
    int size = ASN1_STRING_to_UTF8(&utf8, value);
    if (size < 0) return {};
    std::string text(reinterpret_cast<const char*>(utf8), static_cast<std::size_t>(size));
    OPENSSL_free(utf8);
    return text.find('\0') == std::string::npos ? text : std::string();
}

// Empty when there is none, or several: which one counts would be anybody's guess.
std::string common_name_of(const X509_NAME* subject) {
    int first = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (first < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, first) >= 0) return {};
    return text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, first)));
}

std::string subject_of(const X509_NAME* subject) {
    BIO* bio = BIO_new(BIO_s_mem());
    if (bio == nullptr) return {};
    X509_NAME_print_ex(bio, subject, 0, XN_FLAG_RFC2253);
    char* data = nullptr;
    long size = BIO_get_mem_data(bio, &data);
    std::string text(data, size > 0 ? static_cast<std::size_t>(size) : 0);
    BIO_free(bio);
    return text;
}

std::string fingerprint_of(const X509* certificate) {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (X509_digest(certificate, EVP_sha256(), digest, &size) != 1) return {};
    return encode_hex(std::span(digest, size));
}

void add_alternative_names(const X509* certificate, TlsPeer& peer) {
    auto* names = static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
    for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
        std::vector<std::string>* into = nullptr;
        if (name->type == GEN_DNS) into = &peer.dns_names;
        if (name->type == GEN_URI) into = &peer.uris;
        if (name->type == GEN_EMAIL) into = &peer.emails;
        if (into == nullptr) continue;
        std::string text = text_of(name->d.ia5);
        if (!text.empty()) into->push_back(std::move(text));
    }
    GENERAL_NAMES_free(names);
}

using StoreLookup = std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)>;

StoreLookup lookup_in(const TlsContext& context) {
    StoreLookup lookup(X509_STORE_CTX_new(), &X509_STORE_CTX_free);
    const bool made = lookup != nullptr &&
                      X509_STORE_CTX_init(lookup.get(), SSL_CTX_get_cert_store(context.get()),
                                          nullptr, nullptr) == 1;
    ASSERT(made, "out of memory");
    return lookup;
}

// It, or a renewal with the same subject and key, is in `ca` or `ca_dir`.
bool is_listed(const X509& certificate, const TlsContext& current) {
    auto* const named =
        X509_STORE_CTX_get1_certs(lookup_in(current).get(), X509_get_subject_name(&certificate));
    bool found = false;
    for (int i = 0; i < sk_X509_num(named) && !found; ++i) {
        found = EVP_PKEY_eq(X509_get0_pubkey(sk_X509_value(named, i)),
                            X509_get0_pubkey(&certificate)) == 1;
    }
    sk_X509_pop_free(named, X509_free);
    ERR_clear_error();
    return found;
}

// Adds the issuers that `used` holds. It checks no signatures, as a reload asks this of every
// client.
void add_known_issuers(std::vector<X509*>& chain, const TlsContext& used) {
    constexpr std::size_t kLengthMax = 10;
    const StoreLookup lookup = lookup_in(used);
    X509* issuer = nullptr;
    while (chain.size() < kLengthMax &&
           X509_STORE_CTX_get1_issuer(&issuer, lookup.get(), chain.back()) == 1) {
        const bool known = std::ranges::find(chain, issuer) != chain.end();
        if (!known) chain.push_back(issuer);
        X509_free(issuer);  // the store keeps it
        if (known) break;
    }
    ERR_clear_error();
}

// OpenSSL names a suite by its number only for a connection, so they are read from a list of all.
std::map<uint16_t, std::string> cipher_names() {
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> all(SSL_CTX_new(TLS_method()),
                                                                &SSL_CTX_free);
    ASSERT(all != nullptr, "out of memory");
    SSL_CTX_set_cipher_list(all.get(), "ALL:COMPLEMENTOFALL:@SECLEVEL=0");
    SSL_CTX_set_ciphersuites(all.get(),
                             "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:"
                             "TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_CCM_SHA256:"
                             "TLS_AES_128_CCM_8_SHA256");
    ERR_clear_error();
    std::map<uint16_t, std::string> names;
    const auto* const suites = SSL_CTX_get_ciphers(all.get());
    for (int i = 0; i < sk_SSL_CIPHER_num(suites); ++i) {
        const SSL_CIPHER* const suite = sk_SSL_CIPHER_value(suites, i);
        if (const char* const name = SSL_CIPHER_standard_name(suite))
            names.emplace(SSL_CIPHER_get_protocol_id(suite), name);
    }
    return names;
}

}  // namespace

TlsPeer describe_certificate(const X509& certificate, bool verified) {
    TlsPeer peer;
    peer.verified = verified;
    const X509_NAME* subject = X509_get_subject_name(&certificate);
    peer.common_name = common_name_of(subject);
    peer.subject = subject_of(subject);
    peer.fingerprint_sha256 = fingerprint_of(&certificate);
    add_alternative_names(&certificate, peer);
    return peer;
}

bool chain_revoked(std::span<X509* const> chain, const TlsContext& current) {
    return std::ranges::any_of(chain, [&current](X509* each) { return current.revokes(each); });
}

TlsPeer describe_peer(SSL* ssl) {
    TlsPeer peer;
    if (const X509* const certificate = RawKeys::certificate_of(ssl))
        peer = describe_certificate(*certificate, SSL_get_verify_result(ssl) == X509_V_OK);
    peer.psk_identity = PskKeys::identity_of(ssl);
    peer.version = static_cast<uint16_t>(SSL_version(ssl));
    if (const SSL_CIPHER* const cipher = SSL_get_current_cipher(ssl))
        peer.cipher = SSL_CIPHER_get_protocol_id(cipher);
    return peer;
}

uint64_t mark_of_peer(const SSL* ssl, const TlsPeer& peer, const TlsContext& used) {
    if (!peer.psk_identity.empty()) return used.shared_key_mark(peer.psk_identity);
    const X509* const certificate = RawKeys::certificate_of(ssl);
    return certificate != nullptr ? TlsContext::mark_of(*certificate) : 0;
}

bool peer_withdrawn(const SSL* ssl, const TlsPeer& peer, const TlsContext& used,
                    const TlsContext& current) {
    if (&current == &used) return false;
    const std::string& identity = peer.psk_identity;
    if (!identity.empty()) return current.shared_key(identity) != used.shared_key(identity);
    X509* const own = RawKeys::certificate_of(ssl);
    if (own == nullptr) return false;
    const bool raw_key = SSL_get0_peer_certificate(ssl) == nullptr;
    if (raw_key && !is_listed(*own, current)) return true;
    std::vector<X509*> chain{own};
    const auto* const verified = SSL_get0_verified_chain(ssl);
    if (verified == nullptr) add_known_issuers(chain, used);  // a resumed session, or a raw key
    for (int above = 1; above < sk_X509_num(verified); ++above)
        chain.push_back(sk_X509_value(verified, above));
    return chain_revoked(chain, current);
}

std::string tls_version_name(uint16_t version) {
    if (version == TLS1_2_VERSION) return "TLS 1.2";
    if (version == TLS1_3_VERSION) return "TLS 1.3";
    if (version == DTLS1_2_VERSION) return "DTLS 1.2";
    return fmt::format("0x{:04X}", version);
}

std::string tls_cipher_name(uint16_t cipher) {
    static const std::map<uint16_t, std::string> kNames = cipher_names();
    const auto found = kNames.find(cipher);
    return found != kNames.end() ? found->second : fmt::format("0x{:04X}", cipher);
}

std::string take_failure_reason(const SSL* ssl) {
    const char* const known = ERR_reason_error_string(ERR_peek_error());
    std::string reason = known != nullptr ? known : "protocol error";
    if (const long verify = SSL_get_verify_result(ssl); verify != X509_V_OK)
        reason += fmt::format(" (client certificate: {})", X509_verify_cert_error_string(verify));
    ERR_clear_error();
    return reason;
}

}  // namespace quorate::broker
