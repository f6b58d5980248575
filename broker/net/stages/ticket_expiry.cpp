#include "broker/net/stages/ticket_expiry.h"

#include <algorithm>
#include <cstring>
#include <ctime>
#include <limits>

#include <openssl/ssl.h>

namespace quorate::broker {
namespace {

int64_t unix_seconds(const ASN1_TIME* time) {
    std::tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? ::timegm(&parts) : 0;
}

bool may_resume(SSL_SESSION* session) {
    if (SSL_SESSION_get0_peer(session) == nullptr) return true;
    void* data = nullptr;
    std::size_t size = 0;
    int64_t end = 0;
    if (SSL_SESSION_get0_ticket_appdata(session, &data, &size) != 1 || size != sizeof(end))
        return false;
    std::memcpy(&end, data, sizeof(end));
    return std::time(nullptr) < end;  // the clock that OpenSSL verifies by
}

SSL_TICKET_RETURN judge_ticket(SSL*, SSL_SESSION* session, const unsigned char*, std::size_t,
                               SSL_TICKET_STATUS status, void*) noexcept {
    const bool opened = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;
    if (!opened || !may_resume(session)) return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

}  // namespace

int64_t TicketExpiry::end_of(const SSL* ssl) const {
    const auto* const chain = SSL_get0_verified_chain(ssl);
    if (chain == nullptr) return std::numeric_limits<int64_t>::max();
    // Lists that had expired by now played no part in a verification that succeeded.
    const auto next = std::ranges::lower_bound(crl_ends_, int64_t{std::time(nullptr)});
    int64_t end = next != crl_ends_.end() ? *next : std::numeric_limits<int64_t>::max();
    for (int i = 0; i < sk_X509_num(chain); ++i)
        end = std::min(end, unix_seconds(X509_get0_notAfter(sk_X509_value(chain, i))));
    return end;
}

int TicketExpiry::stamp(SSL* ssl, void* self) noexcept {
    // A resumed session has no chain, and passes the time of its first ticket on.
    if (SSL_get0_verified_chain(ssl) == nullptr) return 1;
    const int64_t end = static_cast<const TicketExpiry*>(self)->end_of(ssl);
    return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &end, sizeof(end));
}

bool TicketExpiry::install(SSL_CTX* context) {
    crl_ends_.clear();
    const auto* const held = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(held); ++i) {
        const X509_CRL* const list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(held, i));
        const ASN1_TIME* const end = list != nullptr ? X509_CRL_get0_nextUpdate(list) : nullptr;
        if (end != nullptr) crl_ends_.push_back(unix_seconds(end));
    }
    std::ranges::sort(crl_ends_);
    return SSL_CTX_set_session_ticket_cb(context, stamp, judge_ticket, this) == 1;
}

}  // namespace quorate::broker
