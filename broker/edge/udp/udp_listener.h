// A UDP listener on one loop: it feeds a protocol's handler from the socket, from the same listener
// on other loops and from a timer, and sends what the handler gives it.
//
// Thread: made, started and destroyed while the loop does not run; otherwise that which holds the
// loop's turn. Owner: the front-end. All loops stop before any of their listeners is destroyed.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "broker/config/config.h"
#include "broker/edge/udp/deadline_timer.h"
#include "broker/edge/udp/udp_limits.h"
#include "broker/edge/udp/udp_socket.h"
#include "broker/frontend/endpoint.h"
#include "proto/base/mailbox.h"

namespace quorate::broker {

// The longest datagram that such a listener passes to its handler.
[[nodiscard]] std::size_t received_datagram_max(const ListenerConfig& config);

class UdpListener final : public UdpHost, public Endpoint, private PollHandle::Target {
  public:
    static constexpr std::size_t kBatchesPerTurn = 8;
    static constexpr std::size_t kForwardedMax = 1'024;  // that wait for one loop

    // Takes the socket of `event_loop` from `group`, which outlives it.
    UdpListener(EventLoop& event_loop, FrontEnd& owner, ListenerGroup& group,
                std::size_t datagram_max);
    // Lets those of one group, in the order of their loops, forward to each other. Before handlers
    // are made.
    static void join(std::span<const std::unique_ptr<UdpListener>> all);
    [[nodiscard]] Status start(std::unique_ptr<UdpHandler> handler);

    // Of UdpHost:
    FrontEnd& front_end() override { return front_end_; }
    uint16_t listener() const override { return group_.options().index; }
    std::chrono::nanoseconds now() const override { return loop_.now(); }
    std::shared_ptr<const TlsContext> tls() const override { return tls_; }
    void send(const UdpPath& path, ByteView datagram) override { socket_.send(path, datagram); }
    void drop(DatagramDrop cause) override { metrics_.add<Metric::DatagramsDropped>(cause); }
    void log_refusal(LogMessage message, const PeerAddress& peer, std::string_view key) override {
        limits_.log_drop(message, peer, key, loop_.now());
    }
    bool may_answer_stranger(const PeerAddress& peer) override;
    std::optional<UdpAdmission> admit(const PeerAddress& peer) override;
    bool listening() const override { return !stopped_ && group_.enabled(); }
    uint32_t handshakes_open_max() const override { return loop_.options().handshakes_open_max; }
    bool may_compute_handshake() override;
    void request_work() override;
    uint16_t loop() const override { return loop_.id().value(); }
    uint16_t loops() const override { return static_cast<uint16_t>(siblings_.size()); }
    void forward(uint16_t to, const UdpPath& path, ByteView datagram) override;

    // Of Endpoint:
    void work() override;
    void flush() override;
    void reconfigure() override;
    // The socket stays, because the clients that it has need it.
    void stop_listening() override { stopped_ = true; }
    void close_all() override;

  private:
    struct Forwarded {
        UdpPath path;
        std::vector<std::byte> bytes;
    };

    void on_events(unsigned events) override;
    void deliver(const ReceivedDatagram& datagram);
    void send_output();

    EventLoop& loop_;
    FrontEnd& front_end_;
    MetricsShard& metrics_;
    ListenerGroup& group_;
    const TransportLabel label_;
    UdpLimits limits_;
    std::shared_ptr<const TlsContext> tls_;
    UdpSocket socket_;
    PollHandle poll_;
    DeadlineTimer timer_;
    std::vector<InputLinger::Socket> activity_;  // by a hash of the peer; empty without linger
    std::vector<UdpListener*> siblings_;         // by loop, with this one
    Mailbox<Forwarded> inbox_;
    std::atomic<bool> has_forwarded_{false};  // spares an idle turn the lock
    std::vector<Forwarded> forwarded_;
    uint32_t handshake_steps_ = 0;  // in this turn
    bool work_follows_ = false;
    bool stopped_ = false;
    std::unique_ptr<UdpHandler> handler_;  // last, because it uses all of the above
};

}  // namespace quorate::broker
