// The QUIC servers of one listener with datagrams in memory, and Initial packets with any frames.
// Also for the fuzz target.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/edge/quic/server.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker::test {

// Of a self-signed certificate that is made once.
[[nodiscard]] TlsOptions quic_tls_options();

// A datagram of 1,200 bytes or more, protected as RFC 9001 §5 says. Its source ID is "client".
[[nodiscard]] std::string initial_packet(std::string_view destination, std::string_view frames,
                                         std::string_view token = {}, uint8_t number = 0);

// Loop 0 of two.
class QuicRig final : public UdpHost {
  public:
    explicit QuicRig(const QuicConfig& config = {});
    ~QuicRig() override;

    // One turn with these datagrams from this port of `peer_host`. Returns what was sent.
    std::vector<std::string> turn(uint16_t port, const std::vector<std::string>& datagrams);
    // Time passes for the front-end too, which needs a port for it.
    void pass(std::chrono::nanoseconds duration);
    [[nodiscard]] Status start(std::shared_ptr<const TlsContext> context);

    FrontEnd& front_end() override { return front_end_; }
    uint16_t listener() const override { return 0; }
    std::chrono::nanoseconds now() const override { return time; }
    std::shared_ptr<const TlsContext> tls() const override { return context_; }
    void send(const UdpPath& path, ByteView datagram) override;
    void drop(DatagramDrop cause) override { drops.push_back(cause); }
    void log_refusal(LogMessage message, const PeerAddress&, std::string_view) override {
        logged.push_back(message.event.view());
    }
    bool may_answer_stranger(const PeerAddress&) override { return true; }
    std::optional<UdpAdmission> admit(const PeerAddress& peer) override;
    bool listening() const override { return true; }
    uint32_t handshakes_open_max() const override { return 8; }
    bool may_compute_handshake() override { return steps_++ < steps_per_turn; }
    void request_work() override { work_requested = true; }
    uint16_t loop() const override { return 0; }
    uint16_t loops() const override { return 2; }
    void forward(uint16_t to, const UdpPath&, ByteView) override { forwarded.push_back(to); }

    std::chrono::nanoseconds time{std::chrono::hours(1)};
    uint8_t peer_host = 1;  // in 127.0.0.0/24
    unsigned steps_per_turn = 4;
    bool admits = true;
    bool work_requested = false;
    std::atomic<uint64_t> connections{0};
    std::vector<DatagramDrop> drops;
    std::vector<std::string_view> logged;  // events
    std::vector<uint16_t> forwarded;
    std::unique_ptr<UdpHandler> server;

  private:
    struct RigClock final : Clock {
        explicit RigClock(const QuicRig& owner) : rig(owner) {}
        std::chrono::nanoseconds now() const override { return rig.time; }
        std::chrono::milliseconds wall() const override { return SystemClock().wall(); }
        const QuicRig& rig;
    };

    QuicConfig config_;
    RigClock clock_{*this};
    Metrics metrics_;
    NodeStatus status_;
    EventLoop event_loop_;
    FrontEnd front_end_;
    std::shared_ptr<const TlsContext> context_;
    std::vector<std::string> sent_;
    unsigned steps_ = 0;
};

}  // namespace quorate::broker::test
