// Cookies that prove that a peer receives what is sent to its address, without state per peer.
//
// Thread: its owner's. Spec: RFC 6347 §4.2.1.
#pragma once

#include <array>
#include <chrono>

#include "broker/udp/dtls_record.h"
#include "broker/udp/udp_host.h"

namespace quorate::broker {

class DtlsCookies {
  public:
    // The secret changes this often, and the one before it is still accepted.
    static constexpr std::chrono::seconds kPeriod{60};

    [[nodiscard]] DtlsCookie make(std::chrono::nanoseconds now, const UdpPath& path,
                                  const DtlsClientHello& hello);
    [[nodiscard]] bool accepts(std::chrono::nanoseconds now, const UdpPath& path,
                               const DtlsClientHello& hello);

  private:
    using Secret = std::array<unsigned char, 32>;

    void rotate(std::chrono::nanoseconds now);

    Secret current_{};
    Secret previous_{};
    std::optional<int64_t> period_;  // of `current_`
};

}  // namespace quorate::broker
