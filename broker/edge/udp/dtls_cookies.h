// Cookies that prove that a peer receives what is sent to its address, without state per peer.
//
// A table of fixed size remembers when recent ones were made, which measures the round trip.
//
// Thread: its owner's. Spec: RFC 6347 §4.2.1.
#pragma once

#include <array>
#include <chrono>

#include "broker/edge/udp/dtls_record.h"
#include "broker/edge/udp/udp_host.h"

namespace quorate::broker {

class DtlsCookies {
  public:
    // The secret changes this often, and the one before it is still accepted.
    static constexpr std::chrono::seconds kPeriod{60};

    [[nodiscard]] DtlsCookie make(std::chrono::nanoseconds now, const UdpPath& path,
                                  const DtlsClientHello& hello);
    [[nodiscard]] bool accepts(std::chrono::nanoseconds now, const UdpPath& path,
                               const DtlsClientHello& hello);
    // How long ago the cookie was first made. Zero: that is forgotten. Requires: it is accepted.
    [[nodiscard]] std::chrono::nanoseconds age(std::chrono::nanoseconds now,
                                               const DtlsClientHello& hello) const;

  private:
    using Secret = std::array<unsigned char, 32>;
    struct Made {
        uint64_t tag = 0;  // the start of the cookie
        std::chrono::nanoseconds at{};
    };

    void rotate(std::chrono::nanoseconds now);

    Secret current_{};
    Secret previous_{};
    std::optional<int64_t> period_;  // of `current_`
    std::array<Made, 2'048> made_{};
};

}  // namespace quorate::broker
