#include "broker/net/stages/tls_identity.h"

#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ocsp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "proto/base/text_file.h"
#include "proto/pem/validity.h"

namespace quorate::broker {
namespace {

using ResponsePtr = std::unique_ptr<OCSP_RESPONSE, decltype(&OCSP_RESPONSE_free)>;
using BasicPtr = std::unique_ptr<OCSP_BASICRESP, decltype(&OCSP_BASICRESP_free)>;

constexpr std::size_t kStatusBytesMax = 64U << 10U;

Error unusable_file(std::string_view what, const std::string& file) {
    return {ErrorCode::InvalidArgument,
            fmt::format("TLS: {} '{}' cannot be used: {}", what, file, pem::openssl_reason())};
}

int staple(SSL* ssl, void* identity) noexcept {
    const std::string_view status = static_cast<const TlsIdentity*>(identity)->status_now();
    if (status.empty()) return SSL_TLSEXT_ERR_NOACK;
    void* copy = OPENSSL_memdup(status.data(), status.size());  // which it will free
    if (copy == nullptr) return SSL_TLSEXT_ERR_NOACK;
    SSL_set_tlsext_status_ocsp_resp(ssl, copy, static_cast<long>(status.size()));
    return SSL_TLSEXT_ERR_OK;
}

// What a response says of this certificate; null: nothing.
OCSP_SINGLERESP* said_of(OCSP_BASICRESP* basic, const X509* certificate) {
    const ASN1_INTEGER* own = X509_get0_serialNumber(certificate);
    for (int i = 0; i < OCSP_resp_count(basic); ++i) {
        OCSP_SINGLERESP* single = OCSP_resp_get0(basic, i);
        ASN1_INTEGER* serial = nullptr;
        auto* id = const_cast<OCSP_CERTID*>(OCSP_SINGLERESP_get0_id(single));
        OCSP_id_get0_info(nullptr, nullptr, nullptr, &serial, id);
        if (serial != nullptr && ASN1_INTEGER_cmp(serial, own) == 0) return single;
    }
    return nullptr;
}

}  // namespace

std::string missing_chain_text(const std::string& certificate_file) {
    return fmt::format(
        "the certificate in \"{}\" is sent without an intermediate certificate, so only clients "
        "that trust its issuer directly can connect; append the chain to the file, or name a file "
        "with the issuer as the listener's CA",
        certificate_file);
}

Error tls_error(const Error& error) {
    return {ErrorCode::InvalidArgument, "TLS: " + error.message};
}

TlsIdentity::TlsIdentity(bool datagram)
    : context_(SSL_CTX_new(datagram ? DTLS_server_method() : TLS_server_method())) {}

TlsIdentity::~TlsIdentity() {
    SSL_CTX_free(context_);
    ASN1_STRING_free(status_until_);
}

Status TlsIdentity::load(const TlsIdentityFiles& files) {
    const auto chain = pem::read_chain(files.certificate_file);
    if (!chain) return tls_error(chain.error());
    X509* const leaf = chain->certificates.front().get();
    for (const pem::Certificate& each : chain->certificates) {
        const bool taken = each.get() == leaf ? SSL_CTX_use_certificate(context_, leaf) == 1
                                              : SSL_CTX_add1_chain_cert(context_, each.get()) == 1;
        if (!taken) return unusable_file("certificate", files.certificate_file);
    }
    lacks_issuer_ = chain->certificates.size() == 1 && !pem::is_self_signed(*leaf) &&
                    !pem::is_issued_by_own_ca(*leaf);
    const auto key = pem::read_private_key(files.key_file, files.key_password_file, nullptr);
    if (!key) return tls_error(key.error());
    if (X509_check_private_key(leaf, key->get()) != 1) {
        ERR_clear_error();
        // Either file may be the wrong one.
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("TLS: expected the private key that matches the certificate in "
                                 "\"{}\": \"{}\" is issued for another key",
                                 files.key_file, files.certificate_file)};
    }
    if (SSL_CTX_use_PrivateKey(context_, key->get()) != 1)
        return unusable_file("key", files.key_file);
    return files.ocsp_file.empty() ? Status() : load_status(files.ocsp_file);
}

void TlsIdentity::complete_chain(const pem::Bundle& authorities) {
    for (X509* const issuer : pem::issuers_of(*SSL_CTX_get0_certificate(context_), authorities)) {
        lacks_issuer_ = false;
        // Clients have the root already, and it would only enlarge the handshake.
        if (pem::is_self_signed(*issuer) || SSL_CTX_add1_chain_cert(context_, issuer) == 1)
            continue;
        // OpenSSL refuses a weak one. Clients that have it themselves can still connect.
        ERR_clear_error();
        lacks_issuer_ = true;
        return;
    }
}

Status TlsIdentity::load_status(const std::string& file) {
    const auto wrong = [&](std::string_view why) {
        ERR_clear_error();
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("TLS: OCSP response '{}' cannot be used: {}", file, why)};
    };
    Result<std::string> bytes = read_file_bytes(file, kStatusBytesMax);
    if (!bytes) return wrong(bytes.error().message);
    status_ = std::move(*bytes);
    const auto* at = reinterpret_cast<const unsigned char*>(status_.data());
    const ResponsePtr response(d2i_OCSP_RESPONSE(nullptr, &at, static_cast<long>(status_.size())),
                               OCSP_RESPONSE_free);
    const BasicPtr basic(response ? OCSP_response_get1_basic(response.get()) : nullptr,
                         OCSP_BASICRESP_free);
    if (!basic) return wrong("expected a successful DER-encoded response");
    OCSP_SINGLERESP* single = said_of(basic.get(), SSL_CTX_get0_certificate(context_));
    if (single == nullptr) return wrong("the response is for another certificate");
    ASN1_GENERALIZEDTIME* until = nullptr;
    if (OCSP_single_get0_status(single, nullptr, nullptr, nullptr, &until) !=
        V_OCSP_CERTSTATUS_GOOD) {
        return wrong("the certificate status is revoked or unknown");
    }
    if (until != nullptr) status_until_ = ASN1_STRING_dup(until);
    SSL_CTX_set_tlsext_status_cb(context_, staple);
    SSL_CTX_set_tlsext_status_arg(context_, this);
    return {};
}

bool TlsIdentity::names(std::string_view host) const {
    X509* const leaf = SSL_CTX_get0_certificate(context_);
    return leaf != nullptr && X509_check_host(leaf, host.data(), host.size(), 0, nullptr) == 1;
}

std::string_view TlsIdentity::status_now() const {
    // Clients would refuse one that is out of date, and do without one.
    const bool over = status_until_ != nullptr && X509_cmp_current_time(status_until_) < 0;
    return over ? std::string_view() : std::string_view(status_);
}

}  // namespace quorate::broker
