// The implementation of DtlsServer, which needs no front-end.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string_view>

#include "broker/edge/udp/dtls_server.h"

namespace quorate::broker {

// The settings, metrics and log of the loop.
class DtlsEnvironment {
  public:
    virtual ~DtlsEnvironment() = default;
    [[nodiscard]] virtual std::chrono::nanoseconds connect_timeout() const = 0;
    virtual void on_handshake_done(std::chrono::nanoseconds took) = 0;
    virtual void on_handshake_failed(const PeerAddress& peer, TlsFailure kind,
                                     std::string_view reason) = 0;
    // Because UdpHost::handshakes_open_max() are open.
    virtual void on_handshake_refused(const PeerAddress& peer) = 0;
    virtual void on_association_failed(const PeerAddress& peer, std::string_view reason) = 0;
};

[[nodiscard]] std::unique_ptr<DtlsServer> make_dtls_associations(
    UdpHost& host, DtlsServer::Receiver& receiver, std::size_t datagram_max,
    std::unique_ptr<DtlsEnvironment> environment);

}  // namespace quorate::broker
