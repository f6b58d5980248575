#include "broker/inspect/certificates.h"

#include <array>
#include <memory>

#include <openssl/ssl.h>

#include "proto/base/hex.h"

namespace quorate::broker {
namespace {

using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;

std::string text_of(const X509_NAME* name) {
    const Bio bio(BIO_new(BIO_s_mem()), &BIO_free);
    if (!bio || X509_NAME_print_ex(bio.get(), name, 0, XN_FLAG_RFC2253) <= 0) return {};
    std::string out(BIO_ctrl_pending(bio.get()), '\0');
    BIO_read(bio.get(), out.data(), static_cast<int>(out.size()));
    return out;
}

}  // namespace

CertificateFacts facts_of(const X509& certificate, const std::string& file) {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
    X509_digest(&certificate, EVP_sha256(), hash.data(), nullptr);
    CertificateFacts out;
    out.file = file;
    out.subject = text_of(X509_get_subject_name(&certificate));
    out.issuer = text_of(X509_get_issuer_name(&certificate));
    out.period = pem::period_of(certificate);
    out.sha256 = encode_hex(hash);
    return out;
}

}  // namespace quorate::broker
