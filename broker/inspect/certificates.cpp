#include "broker/inspect/certificates.h"

#include <algorithm>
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

bool CertificateFacts::overdue(std::chrono::seconds now) const {
    return period.not_after - now <
           std::clamp<std::chrono::seconds>((period.not_after - period.not_before) / 4,
                                            std::chrono::hours(1), std::chrono::days(14));
}

std::vector<CertificateFacts> revocation_lists_of(X509_STORE& store, const std::string& file) {
    std::vector<CertificateFacts> out;
    const auto* const held = X509_STORE_get0_objects(&store);
    for (int i = 0; i < sk_X509_OBJECT_num(held); ++i) {
        const X509_CRL* const list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(held, i));
        if (list == nullptr || X509_CRL_get0_nextUpdate(list) == nullptr) continue;
        CertificateFacts facts;
        facts.file = file;
        facts.issuer = text_of(X509_CRL_get_issuer(list));
        facts.period = pem::period_of(*list);
        facts.revocation_list = true;
        const auto same = std::ranges::find(out, facts.issuer, &CertificateFacts::issuer);
        if (same == out.end()) {
            out.push_back(facts);
        } else if (same->period.not_after < facts.period.not_after) {
            *same = facts;
        }
    }
    return out;
}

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
