// Ends a session ticket when the verification that it stands for would fail.
//
// OpenSSL does not verify a client's certificate again on resumption. So a ticket carries the time
// at which the first certificate of the chain, or the first revocation list, expires; after it the
// client gets a full handshake. Revocations need nothing here: a reload makes new ticket keys.
//
// Thread: any; immutable after install(). Owner: TlsContext. Spec: RFC 8446 §4.6.1.
#pragma once

#include <cstdint>
#include <vector>

struct ssl_ctx_st;
struct ssl_st;

namespace quorate::broker {

class TicketExpiry {
  public:
    // Requires: the context has its revocation lists, and this object outlives it.
    [[nodiscard]] bool install(ssl_ctx_st* context);
    // When the verification of a full handshake stops being valid, in seconds since the Unix epoch.
    // The largest value if the client sent no certificate.
    [[nodiscard]] int64_t end_of(const ssl_st* ssl) const;

  private:
    static int stamp(ssl_st* ssl, void* self) noexcept;

    std::vector<int64_t> crl_ends_;  // seconds since the Unix epoch, sorted
};

}  // namespace quorate::broker
