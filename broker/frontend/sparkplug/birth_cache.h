// Keeps the metrics that each connection's latest Sparkplug births declared, so that a message for
// a connector can carry the names of its aliases. Births and data share a connection, so the birth
// that is kept here is the one that was current when the message was read. A connection that has
// sent no birth may borrow one from a certificate, the retained copy of an earlier birth.
//
// Thread: the event loop's. Owner: the SparkplugHandler. Bounded: a birth beyond the limits is not
// kept, and its aliases stay unresolved.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/frontend/client.h"
#include "proto/sparkplug/payload.h"
#include "proto/sparkplug/topic.h"

namespace quorate::broker {

class BirthCache {
  public:
    static constexpr std::size_t kConnectionBytesMax = std::size_t{32} << 20U;
    static constexpr std::size_t kBytesMax = std::size_t{128} << 20U;

    // Lowers the total limit to `bytes`. One connection may use at most half of the total.
    void set_share(uint64_t bytes) { bytes_max_ = std::min<uint64_t>(bytes, kBytesMax); }

    // The state of a birth that comes from a certificate.
    struct Loan {
        uint64_t query = 0;    // the token of the query that reads the certificate; 0: none
        bool awaited = false;  // A message waits for that query.
        LoopTime renew_at{0};
    };

    // Forgets what a birth or a death on `topic` ends: a device, or an edge node and its devices.
    void forget(ClientKey who, const sparkplug::Topic& topic);
    void forget(ClientKey who);
    void clear();
    // Returns false if there is no room. A birth that cannot be decoded is ignored.
    [[nodiscard]] bool add(ClientKey who, const sparkplug::Topic& topic, std::string_view birth);
    // Works like add() for a certificate, but replaces only the birth of exactly that source. A
    // certificate that is empty or cannot be decoded names no metrics.
    [[nodiscard]] bool lend(ClientKey who, const sparkplug::Topic& topic,
                            std::string_view certificate, const Loan& loan);
    [[nodiscard]] bool has(ClientKey who, const sparkplug::Topic& topic) const;
    // Returns null if no birth is known or it is not borrowed. Any change invalidates the pointer.
    [[nodiscard]] Loan* loan(ClientKey who, const sparkplug::Topic& topic);
    // See BirthMetrics::excerpt(). The result is empty without a birth, or if it is too large.
    [[nodiscard]] std::string excerpt(ClientKey who, const sparkplug::Topic& topic,
                                      std::string_view payload) const;
    [[nodiscard]] bool empty() const { return connections_.empty(); }

  private:
    struct Birth {
        sparkplug::BirthMetrics metrics;
        std::size_t bytes = 0;
        std::optional<Loan> loan;
    };
    struct Births {
        std::map<std::string, Birth, std::less<>> by_source;  // GROUP/EDGE_NODE/[DEVICE]
        std::size_t bytes = 0;
    };

    [[nodiscard]] bool put(ClientKey who, const sparkplug::Topic& topic,
                           sparkplug::BirthMetrics metrics, std::optional<Loan> loan);

    std::map<ClientKey, Births> connections_;
    std::size_t bytes_ = 0;
    std::size_t bytes_max_ = kBytesMax;
};

}  // namespace quorate::broker
