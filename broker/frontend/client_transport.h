// Carries the MQTT bytes of one client. It is a socket (SocketClient), or anything else that
// delivers bytes reliably and in order.
//
// The transport's owner calls FrontEnd::open(), on_input(), on_drained() and on_transport_closed(),
// but never from inside a call of this interface. Thread: the event loop's.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "broker/mqtt/limits.h"
#include "broker/net/address.h"
#include "proto/base/bytes.h"

namespace quorate::broker {

class GatewayTransport;
class InternalClient;
class TlsContext;
struct TlsPeer;

class ClientTransport {
  public:
    virtual ~ClientTransport() = default;

    // These functions have the same contracts as their namesakes in ChannelHost.
    [[nodiscard]] virtual std::byte* prepare(std::size_t size) = 0;
    virtual void commit(std::size_t size) = 0;
    [[nodiscard]] virtual bool takes_shared() const { return false; }
    virtual void append_shared(const SharedBytes& /*bytes*/) {}
    [[nodiscard]] virtual std::size_t output_bytes() const = 0;
    [[nodiscard]] virtual OutputLoad output_load() const { return {output_bytes()}; }
    [[nodiscard]] virtual ByteView unread() const = 0;
    virtual void await_drain() = 0;
    [[nodiscard]] virtual bool reads_output(LoopTime /*now*/) const { return true; }
    // Returns the bytes of memory that unconsumed input and pending output hold.
    [[nodiscard]] virtual std::size_t buffered_bytes() const { return output_bytes(); }

    // Stops input until resume_reading(). If much output is pending, on_drained() must follow.
    virtual void pause_reading() = 0;
    // After a pause, and whenever `again` is set, unconsumed input is presented again.
    virtual void resume_reading(bool again) = 0;
    // on_transport_closed() follows both. abort() drops pending output.
    virtual void close_after_flush() = 0;
    virtual void abort() = 0;

    [[nodiscard]] virtual PeerAddress peer() const = 0;
    // Selects the listener's authentication chain and limits.
    [[nodiscard]] virtual uint16_t listener() const = 0;
    // Returns true if the peer's address was above its connect rate when it was accepted.
    [[nodiscard]] virtual bool too_fast() const { return false; }
    // Returns null without TLS.
    [[nodiscard]] virtual const TlsPeer* tls() const { return nullptr; }
    // Returns true if the peer's certificate or pre-shared key is not valid under `current`.
    [[nodiscard]] virtual bool withdrawn(const TlsContext& /*current*/) const { return false; }
    // Returns a hash that identifies the peer's certificate or pre-shared key, so that a will can
    // be revoked with it; see TlsContext::mark_of(). Returns 0 if the peer presented neither.
    [[nodiscard]] virtual uint64_t tls_mark() const { return 0; }
    // Returns null unless the transport translates MQTT-SN.
    [[nodiscard]] virtual GatewayTransport* gateway() { return nullptr; }
    [[nodiscard]] virtual InternalClient* internal() { return nullptr; }

    // A transport may ignore these hints; see net/connection.h.
    virtual void set_established() {}
    virtual void probe_when_idle(std::chrono::seconds /*idle*/) {}
    virtual void input_may_wait() {}
    virtual void gather_input(bool /*on*/) {}
    [[nodiscard]] virtual bool gathers_input() const { return false; }
};

}  // namespace quorate::broker
