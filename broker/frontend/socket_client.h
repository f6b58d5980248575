// A client on a socket. SocketTransport adapts a Connection to ClientTransport, and is a member of
// SocketClient so that it needs no allocation of its own.
//
// Thread: the event loop's. Owner: the front-end.
#pragma once

#include "broker/frontend/client.h"
#include "broker/net/connection.h"
#include "proto/base/assert.h"

namespace quorate::broker {

class SocketTransport final : public ClientTransport {
  public:
    explicit SocketTransport(Connection& connection) : connection_(connection) {}

    std::byte* prepare(std::size_t size) override { return connection_.prepare(size); }
    void commit(std::size_t size) override { connection_.commit(size); }
    bool takes_shared() const override { return true; }
    void append_shared(const SharedBytes& bytes) override { connection_.append_shared(bytes); }
    std::size_t output_bytes() const override { return connection_.pending_output(); }
    OutputLoad output_load() const override {
        static_assert(OutputLoad::kShare == Connection::kCopiedShare);
        return {connection_.pending_output() - connection_.shared_output(),
                connection_.copies_scarce(), connection_.write_blocked()};
    }
    ByteView unread() const override { return connection_.unread(); }
    void await_drain() override {
        if (!connection_.closing()) connection_.notify_when_writable();
    }
    // A client cannot have read output that was only just written, so a blocked socket gets a grace
    // period. It begins when the socket first refuses bytes, and again whenever it takes some.
    bool reads_output(LoopTime now) const override {
        constexpr LoopTime kStalledAfter{2'000};
        return !connection_.write_blocked() ||
               now - connection_.last_write_progress() < kStalledAfter;
    }
    std::size_t buffered_bytes() const override { return connection_.buffered_bytes(); }

    void pause_reading() override {
        if (connection_.closing()) return;
        connection_.pause_reading();
        // Even large output may be written in one go, and only this request then reports the drain.
        // Below the low-water mark the report would come at once, and the caller would ask again in
        // an endless loop.
        if (output_bytes() > connection_.loop().options().output_low_water_bytes) await_drain();
    }
    void resume_reading(bool again) override {
        if (connection_.closing()) return;
        if (again) connection_.pause_reading();
        if (connection_.reading_paused()) connection_.resume_reading();
    }
    void close_after_flush() override { connection_.close_after_flush(); }
    void abort() override { connection_.abort(); }

    PeerAddress peer() const override { return connection_.peer(); }
    uint16_t listener() const override { return connection_.listener(); }
    bool too_fast() const override { return connection_.too_fast(); }
    const TlsPeer* tls() const override { return connection_.tls(); }
    bool withdrawn(const TlsContext& now) const override { return connection_.withdrawn(now); }
    uint64_t tls_mark() const override { return connection_.tls_mark(); }

    void set_established() override { connection_.set_established(); }
    void probe_when_idle(std::chrono::seconds idle) override { connection_.probe_when_idle(idle); }
    void input_may_wait() override { connection_.input_may_wait(); }
    void gather_input(bool on) override { connection_.gather_input(on); }
    bool gathers_input() const override { return connection_.gathers_input(); }

  private:
    Connection& connection_;  // dangles once Client::transport() is null
};

class SocketClient final : public Client {
  public:
    SocketClient(FrontEnd& front_end, ClientKey key, Connection& connection)
        : Client(front_end, key), socket_(connection) {
        set_transport(&socket_);
    }

    // Every delivery makes these calls, so they skip the virtual call through ClientTransport.
    std::byte* prepare(std::size_t size) override {
        ASSERT(transport() != nullptr, "a channel writes nothing after its end");
        return socket_.prepare(size);
    }
    void commit(std::size_t size) override { socket_.commit(size); }
    std::size_t output_bytes() const override {
        return transport() != nullptr ? socket_.output_bytes() : 0;
    }

  private:
    SocketTransport socket_;
};

}  // namespace quorate::broker
