// The DTLS 1.2 associations of one listener on one loop, by path.
//
// It answers a ClientHello without a valid cookie statelessly, admits the peer after the cookie,
// retransmits and times out handshakes, and counts what it drops. A new handshake on a known path
// replaces the old association only when it has finished (RFC 6347 §4.2.8).
//
// Thread: as UdpHost. Owner: the MQTT-SN gateway.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "broker/edge/udp/udp_host.h"

namespace quorate::broker {

struct TlsPeer;

// An established association. It holds the peer's UdpAdmission.
class DtlsSession {
  public:
    virtual ~DtlsSession() = default;
    [[nodiscard]] virtual const UdpPath& path() const = 0;
    // One record in one datagram.
    virtual void send(ByteView message) = 0;
    // The largest message that send() takes: the client's maximum fragment length (RFC 6066 §4).
    [[nodiscard]] virtual std::size_t message_max() const = 0;
    // As in ClientTransport.
    [[nodiscard]] virtual const TlsPeer& peer() const = 0;
    [[nodiscard]] virtual bool withdrawn(const TlsContext& current) const = 0;
    [[nodiscard]] virtual uint64_t tls_mark() const = 0;
    virtual void set_established() = 0;
    // Without a valid record until then it is closed. Each one keeps that limits.connect_timeout
    // ahead at least. A sleeping client keeps its association this way; none: while a client
    // uses it.
    virtual void close_at(std::optional<std::chrono::nanoseconds> deadline) = 0;
    // Sends close_notify. on_closed() follows from DtlsServer::work().
    virtual void close() = 0;
};

class DtlsServer {
  public:
    class Receiver {
      public:
        virtual void on_message(DtlsSession& session, ByteView message) = 0;
        // The last use of the session. Never called from inside a call of a DtlsSession.
        virtual void on_closed(DtlsSession& session) = 0;

      protected:
        ~Receiver() = default;
    };

    // `datagram_max` bounds the datagrams of handshakes.
    [[nodiscard]] static std::unique_ptr<DtlsServer> make(UdpHost& host, Receiver& receiver,
                                                          std::size_t datagram_max);
    virtual ~DtlsServer() = default;

    // A handshake, and then the first message, may each take so many times limits.connect_timeout.
    // Devices wait 9 s before they repeat a flight, and twice as long each time (RFC 7925 §11).
    static constexpr int kHandshakeTimeouts = 6;
    // The most that a record adds to a message.
    static constexpr std::size_t kOverheadMax = 96;

    // As in UdpHandler. An association whose credential a reload has withdrawn is closed.
    virtual void on_datagram(const UdpPath& path, ByteView datagram) = 0;
    virtual void work() = 0;
    [[nodiscard]] virtual std::optional<std::chrono::nanoseconds> next_deadline() const = 0;
    virtual void close_all() = 0;
};

}  // namespace quorate::broker
