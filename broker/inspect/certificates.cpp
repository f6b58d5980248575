#include "broker/inspect/certificates.h"

#include <array>
#include <ctime>
#include <memory>

#include <openssl/ssl.h>

#include "proto/base/hex.h"
#include "proto/pem/pem_file.h"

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

void add(const std::string& use, const X509* certificate, std::vector<CertificateFacts>& out) {
    if (certificate == nullptr) return;
    std::tm end{};
    ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end);
    std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
    X509_digest(certificate, EVP_sha256(), hash.data(), nullptr);
    out.push_back({use, text_of(X509_get_subject_name(certificate)),
                   text_of(X509_get_issuer_name(certificate)), std::chrono::seconds(::timegm(&end)),
                   encode_hex(hash)});
}

}  // namespace

void add_certificates(const std::string& use, const TlsContext& context,
                      std::vector<CertificateFacts>& out) {
    for (const auto& identity : context.identities())
        add(use, SSL_CTX_get0_certificate(identity->context()), out);
}

void add_certificate(const std::string& use, const std::string& file,
                     std::vector<CertificateFacts>& out) {
    if (file.empty()) return;
    if (const auto chain = pem::read_chain(file)) add(use, chain->certificates.front().get(), out);
}

}  // namespace quorate::broker
