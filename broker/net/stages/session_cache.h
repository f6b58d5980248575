// The sessions that DTLS clients resume by their session ID: those with a pre-shared key, which get
// no ticket, and those whose library has no tickets.
//
// OpenSSL's own cache is bounded in entries, not bytes, and forgets a session whose connection ends
// without close_notify, as that of a sleeping device does. A reload makes a new context, and so an
// empty cache: no withdrawn key or certificate lives on here.
//
// Thread: any. Owner: TlsContext. Bounded: the oldest sessions make room.
// Spec: RFC 5246 §7.4.1.2, §F.1.4; RFC 7925 §7.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <string>

#include "broker/net/stages/ticket_expiry.h"

struct ssl_session_st;

namespace quorate::broker {

class SessionCache {
  public:
    static constexpr std::size_t kBytesMax = 32U << 20U;
    static constexpr std::chrono::seconds kLifetime = std::chrono::hours(24);

    // `expiry` outlives it.
    explicit SessionCache(const TicketExpiry& expiry, std::size_t bytes_max = kBytesMax)
        : expiry_(expiry), bytes_max_(bytes_max) {}
    ~SessionCache();
    SessionCache(const SessionCache&) = delete;
    SessionCache& operator=(const SessionCache&) = delete;

    // Has the context keep its sessions here; this object outlives it. False: OpenSSL refuses.
    [[nodiscard]] bool install(ssl_ctx_st* context);

  private:
    struct Entry {
        std::string encoded;
        int64_t end = 0;  // seconds since the Unix epoch
    };
    using Entries = std::map<std::string, Entry>;  // by session ID

    static int store(ssl_st* ssl, ssl_session_st* session) noexcept;
    static ssl_session_st* find(ssl_st* ssl, const unsigned char* id, int size, int* copy) noexcept;
    void forget_oldest();

    const TicketExpiry& expiry_;
    const std::size_t bytes_max_;
    std::mutex mutex_;
    Entries entries_;
    std::deque<Entries::iterator> oldest_first_;
    std::size_t bytes_ = 0;
};

}  // namespace quorate::broker
