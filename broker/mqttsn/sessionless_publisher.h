// Publishes the QoS -1 messages of one listener and loop at QoS 0, as one configured user.
//
// Its client has no session and stays in Channel::State::Attaching, where no keep-alive runs.
// Messages go to the front-end as values, without being encoded or copied.
//
// Thread: as UdpHost. Owner: the gateway. Bounded: kWaitingBytesMax wait while the front-end is
// busy; the rest is dropped and counted, as is what exceeds the user's rate.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "broker/frontend/client_transport.h"
#include "broker/mqttsn/codec.h"
#include "broker/mqttsn/settings.h"
#include "broker/udp/udp_host.h"

namespace quorate::broker {
class AuthChain;
class Client;
}  // namespace quorate::broker

namespace quorate::broker::mqttsn {

class SessionlessPublisher final : public ClientTransport {
  public:
    static constexpr std::size_t kWaitingBytesMax = 256U << 10U;

    SessionlessPublisher(UdpHost& host, const Settings& settings, std::string user);

    // `datagram` is the encoding of `message`, a PUBLISH.
    void publish(const PeerAddress& source, const Message& message, ByteView datagram);
    void work();
    [[nodiscard]] std::optional<LoopTime> deadline() const;
    void close();

    // Of ClientTransport:
    std::byte* prepare(std::size_t size) override;
    void commit(std::size_t /*size*/) override {}
    std::size_t output_bytes() const override { return 0; }
    ByteView unread() const override { return {}; }
    void await_drain() override {}
    void pause_reading() override {}
    void resume_reading(bool /*again*/) override { retry_at_ = {}; }
    void close_after_flush() override { ended_ = true; }
    void abort() override { ended_ = true; }
    PeerAddress peer() const override { return source_; }
    uint16_t listener() const override { return host_.listener(); }

  private:
    struct Waiting {
        PeerAddress source;
        std::size_t size = 0;  // of the datagram that follows
    };

    // False: the message has to wait.
    [[nodiscard]] bool offer(const PeerAddress& source, const Message& message);
    [[nodiscard]] bool submit(const Message& message, std::string_view topic);
    [[nodiscard]] bool banned(const PeerAddress& source) const;
    [[nodiscard]] bool log_in();

    UdpHost& host_;
    FrontEnd& front_end_;
    const Settings& settings_;
    std::string user_;
    Client* client_ = nullptr;
    std::shared_ptr<const AuthChain> users_;  // that the client's groups were taken from
    PeerAddress source_;                      // of the message at hand
    bool ended_ = false;
    std::string waiting_;
    LoopTime retry_at_{0};
    std::string ignored_output_;
};

}  // namespace quorate::broker::mqttsn
