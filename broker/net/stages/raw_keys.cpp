#include "broker/net/stages/raw_keys.h"

#include <array>

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

namespace quorate::broker {

#if OPENSSL_VERSION_PREREQ(3, 2)

namespace {

int slot_of_raw_keys() {
    static const int index = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
    return index;
}

// Empty: it has no encoding.
std::string key_info_of(const EVP_PKEY* key) {
    unsigned char* bytes = nullptr;
    const int size = i2d_PUBKEY(key, &bytes);
    if (size <= 0) return {};
    std::string info(reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(size));
    OPENSSL_free(bytes);
    return info;
}

// A ticket or a cached session would outlive the certificate, which the session does not hold.
int forbids_resumption(SSL* ssl, int) noexcept {
    return SSL_get_negotiated_client_cert_type(ssl) == TLSEXT_cert_type_rpk ? 1 : 0;
}

}  // namespace

bool RawKeys::install(SSL_CTX* context) {
    static constexpr std::array<unsigned char, 2> kTypes{TLSEXT_cert_type_x509,
                                                         TLSEXT_cert_type_rpk};
    if (SSL_CTX_get0_certificate(context) == nullptr) return true;
    const auto* const held = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(held); ++i) {
        X509* const each = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(held, i));
        if (each == nullptr || X509_check_ca(each) != 0) continue;
        const std::string info = key_info_of(X509_get0_pubkey(each));
        if (info.empty()) continue;
        // A renewed certificate may lie beside the old one.
        X509*& chosen = by_key_[info];
        if (chosen == nullptr ||
            ASN1_TIME_compare(X509_get0_notAfter(chosen), X509_get0_notAfter(each)) < 0) {
            chosen = each;
        }
    }
    SSL_CTX_set_cert_verify_callback(context, verify, this);
    SSL_CTX_set_not_resumable_session_callback(context, forbids_resumption);
    return SSL_CTX_set_ex_data(context, slot_of_raw_keys(), this) == 1 &&
           SSL_CTX_set1_server_cert_type(context, kTypes.data(), kTypes.size()) == 1 &&
           SSL_CTX_set1_client_cert_type(context, kTypes.data(), kTypes.size()) == 1;
}

X509* RawKeys::find(const EVP_PKEY& key) const {
    const auto found = by_key_.find(key_info_of(&key));
    return found != by_key_.end() ? found->second : nullptr;
}

int RawKeys::verify(X509_STORE_CTX* chain, void* self) noexcept {
    if (const EVP_PKEY* const key = X509_STORE_CTX_get0_rpk(chain)) {
        X509* const certificate = static_cast<const RawKeys*>(self)->find(*key);
        if (certificate == nullptr) {
            X509_STORE_CTX_set_error(chain, X509_V_ERR_RPK_UNTRUSTED);
            return 0;
        }
        X509_STORE_CTX_set0_rpk(chain, nullptr);
        X509_STORE_CTX_set_cert(chain, certificate);
    }
    return X509_verify_cert(chain) == 1 ? 1 : 0;
}

X509* RawKeys::certificate_of(const SSL* ssl) {
    const EVP_PKEY* const key = SSL_get0_peer_rpk(ssl);
    const auto* const self =
        static_cast<const RawKeys*>(SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), slot_of_raw_keys()));
    return key != nullptr && self != nullptr ? self->find(*key) : SSL_get0_peer_certificate(ssl);
}

#else

bool RawKeys::install(SSL_CTX*) {
    return true;
}

X509* RawKeys::certificate_of(const SSL* ssl) {
    return SSL_get0_peer_certificate(ssl);
}

#endif

}  // namespace quorate::broker
