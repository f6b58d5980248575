// What a protocol over UDP gets from its listener on one loop, and what it gives in return.
//
// Thread: that which holds the loop's turn, which is not always the loop's own. So a handler uses
// no Timer and no PollHandle.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "broker/net/address.h"
#include "proto/base/bytes.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"

namespace quorate::broker {

class FrontEnd;
class TlsContext;
class TlsContextSlot;

struct UdpPath {
    PeerAddress peer;        // an IPv4-mapped address is IPv4
    PeerAddress local;       // that the peer wrote to; answers leave from it
    uint32_t interface = 0;  // the scope of a link-local peer; otherwise 0
    [[nodiscard]] bool operator==(const UdpPath&) const = default;
};

// A peer's share of the listener's limits, held for as long as it has state here.
struct UdpAdmission {
    OpenCount connection;  // listeners[].max_connections
    OpenCount newcomer;    // reset it when the client has a session
};

inline constexpr LogMessage kNotListening{
    "listener_not_accepting", "connection refused: the listener is stopped or disabled"};

class UdpHost {
  public:
    virtual ~UdpHost() = default;

    // It counts its own metrics and logs through FrontEnd::context().
    [[nodiscard]] virtual FrontEnd& front_end() = 0;
    [[nodiscard]] virtual uint16_t listener() const = 0;
    // The start of this turn.
    [[nodiscard]] virtual std::chrono::nanoseconds now() const = 0;
    // The context for new peers, which changes with a reload. Null without TLS.
    [[nodiscard]] virtual std::shared_ptr<const TlsContext> tls() const = 0;

    // Copies the datagram, which leaves at the end of the turn. What the socket refuses is counted.
    virtual void send(const UdpPath& path, ByteView datagram) = 0;
    // Counts a received datagram that is not used.
    virtual void drop(DatagramDrop cause) = 0;
    // Logs why a peer is refused, once a minute for each address and message. `key` names the
    // listener's option that decided, if one did.
    virtual void log_refusal(LogMessage /*message*/, const PeerAddress& /*peer*/,
                             std::string_view /*key*/) {}
    // Whether a peer without state may get an answer: a bounded rate per address and per loop.
    [[nodiscard]] virtual bool may_answer_stranger(const PeerAddress& peer) = 0;

    // Applies the connect rates and the limits on connections and unauthenticated clients. None:
    // refused, counted and logged, or the listener is stopped or disabled.
    [[nodiscard]] virtual std::optional<UdpAdmission> admit(const PeerAddress& peer) = 0;
    // False while it is stopped or disabled; for input that needs no state, such as QoS -1.
    [[nodiscard]] virtual bool listening() const = 0;
    // The limits on TLS handshakes of this loop: how many may be open, and whether a further step
    // of one may be computed in this turn. A true answer counts as one step.
    [[nodiscard]] virtual uint32_t handshakes_open_max() const = 0;
    [[nodiscard]] virtual bool may_compute_handshake() = 0;

    // Has UdpHandler::work() called once more soon, even if nothing else happens. Allowed from
    // inside the front-end's calls of a transport.
    virtual void request_work() = 0;

    [[nodiscard]] virtual uint16_t loop() const = 0;
    [[nodiscard]] virtual uint16_t loops() const = 0;
    // Passes a copy to the same listener's handler on another loop. The queue is bounded; what
    // does not fit is counted as dropped.
    virtual void forward(uint16_t loop, const UdpPath& path, ByteView datagram) = 0;
};

// Each function but flush() may call the front-end, and none is called from inside it.
class UdpHandler {
  public:
    virtual ~UdpHandler() = default;

    // The peer has passed `allow_from`, and the datagram is not empty and within the listener's
    // size limit.
    virtual void on_datagram(const UdpPath& path, ByteView datagram) = 0;
    // At the end of every turn, also an idle one, so it has to be cheap. Runs timers that are due.
    virtual void work() = 0;
    // Last in every turn: sends the output that clients have got. Returns when work() is due at the
    // latest, to the millisecond; none: no timer runs.
    [[nodiscard]] virtual std::optional<std::chrono::nanoseconds> flush() = 0;
    // As Endpoint::close_all().
    virtual void close_all() = 0;
};

}  // namespace quorate::broker
