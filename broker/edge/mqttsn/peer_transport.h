// Binds one Translator to the front-end: it is the transport of the translator's channel.
//
// What the front-end asks for is noted and done by run(), since a transport must not call back.
// Thread: as UdpHost. Owner: the gateway.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/edge/mqttsn/refusal_log.h"
#include "broker/edge/mqttsn/translator.h"
#include "broker/edge/udp/udp_host.h"
#include "broker/frontend/client.h"

namespace quorate::broker {
class DtlsSession;
}  // namespace quorate::broker

namespace quorate::broker::mqttsn {

// Where datagrams come from and go to.
struct Route {
    UdpPath path;
    DtlsSession* dtls = nullptr;
    [[nodiscard]] bool operator==(const Route&) const = default;
};

class PeerTransport final : public GatewayTransport, private Link {
  public:
    class Owner {
      public:
        // A peer without a session is a `stranger`.
        virtual void send(const Route& route, const Message& message, bool stranger) = 0;
        // run() is due.
        virtual void schedule(PeerTransport& peer) = 0;
        [[nodiscard]] virtual RefusalLog& refusals() = 0;

      protected:
        ~Owner() = default;
    };

    PeerTransport(Owner& owner, UdpHost& host, const Settings& settings, const Route& route,
                  const Opening& opening, UdpAdmission admission);
    ~PeerTransport() override;

    [[nodiscard]] const Route& route() const { return route_; }
    [[nodiscard]] Translator& translator() { return translator_; }
    // None before it has a session, and after close().
    [[nodiscard]] std::optional<ClientKey> connection() const;
    // Runs timers and exchanges packets with the channel. A value: close() is due.
    [[nodiscard]] std::optional<Translator::Ending> run();
    [[nodiscard]] std::optional<LoopTime> deadline() const;
    // Exactly once, and last.
    void close(Translator::Ending ending);

    // Of ClientTransport:
    std::byte* prepare(std::size_t size) override;
    void commit(std::size_t size) override;
    std::size_t output_bytes() const override { return output_size_ + translator_.queued_bytes(); }
    ByteView unread() const override { return as_bytes(translator_.to_broker()); }
    void await_drain() override;
    bool reads_output(LoopTime /*now*/) const override { return false; }
    std::size_t buffered_bytes() const override { return output_bytes() + unread().size(); }
    void pause_reading() override {}  // Inbound bounds the input
    void resume_reading(bool again) override;
    void close_after_flush() override { end(Translator::Ending::Orderly); }
    void abort() override { end(Translator::Ending::Aborted); }
    PeerAddress peer() const override { return route_.path.peer; }
    uint16_t listener() const override { return host_.listener(); }
    const TlsPeer* tls() const override;
    bool withdrawn(const TlsContext& current) const override;
    uint64_t tls_mark() const override;
    void set_established() override;

    // Of GatewayTransport:
    GatewayAttach attach_mode() const override;
    bool transient() const override { return translator_.clean(); }
    std::optional<uint32_t> sleep_seconds() const override { return translator_.sleep_seconds(); }
    std::string notes() const override { return translator_.notes(); }
    void on_session(GatewaySession session) override;
    void on_stored(uint64_t token, StoreResult result) override;
    void on_caught_up() override;

  private:
    using Store = std::variant<RegisteredTopic, std::optional<GatewayWill>>;

    // Of Link:
    void send(const Message& message) override;
    void store_topic(const RegisteredTopic& topic) override { stores_.emplace_back(topic); }
    void store_will(const std::optional<GatewayWill>& will) override { stores_.emplace_back(will); }
    void on_event(MqttSnEvent event) override;
    void on_refused(const Refusal& refusal, std::string_view detail) override;
    void on_discarded(Discard cause, const MessageSummary& message) override;
    void on_exceeded(Exceeded limit) override;

    [[nodiscard]] LoopTime now() const;
    [[nodiscard]] TransportLabel label() const;
    [[nodiscard]] bool ending() const { return ending_ || translator_.failure() != nullptr; }
    void end(Translator::Ending ending);
    void wake();
    void translate_output();
    void feed();
    void send_stores();

    Owner& owner_;
    UdpHost& host_;
    const Settings& settings_;
    Route route_;
    UdpAdmission admission_;
    Translator translator_;
    Client* client_ = nullptr;  // from the MQTT CONNECT on
    std::string output_;
    std::size_t output_size_ = 0;  // committed
    std::size_t presented_ = 0;    // of the input; the channel has seen and left so much
    std::vector<Store> stores_;    // not sent yet
    std::optional<Translator::Ending> ending_;
    bool running_ = false;
    bool present_again_ = false;
    bool awaits_drain_ = false;
    bool caught_up_ = false;  // and the translator was not told yet
};

}  // namespace quorate::broker::mqttsn
