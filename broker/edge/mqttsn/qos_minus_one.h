// Publishes the QoS -1 messages of one listener and loop at QoS 0, as one configured user.
//
// Its client stays in Channel::State::Attaching, where no keep-alive runs.
// Messages go to the front-end as values, without being encoded or copied.
//
// Thread: as UdpHost. Owner: the gateway. Bounded: kWaitingBytesMax wait while the front-end is
// busy; the rest is dropped and counted, as is what exceeds the user's rate.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "broker/edge/mqttsn/codec.h"
#include "broker/edge/mqttsn/refusal_log.h"
#include "broker/edge/mqttsn/settings.h"
#include "broker/edge/udp/udp_host.h"
#include "broker/frontend/sessionless_publisher.h"

namespace quorate::broker::mqttsn {

class QosMinusOne final : public SessionlessPublisher {
  public:
    static constexpr std::size_t kWaitingBytesMax = 256U << 10U;

    QosMinusOne(UdpHost& host, const Settings& settings, RefusalLog& refusals, std::string user);

    // `datagram` is the encoding of `message`, a PUBLISH.
    void publish(const PeerAddress& source, const Message& message, ByteView datagram);
    void work();
    [[nodiscard]] std::optional<LoopTime> deadline() const;

    // Of ClientTransport:
    void resume_reading(bool /*again*/) override { retry_at_ = {}; }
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
    [[nodiscard]] bool ended() const { return state() == State::Ended; }

    UdpHost& host_;
    const Settings& settings_;
    RefusalLog& refusals_;
    std::string user_;
    std::shared_ptr<const AuthChain> users_;  // that the client's groups were taken from
    PeerAddress source_;                      // of the message at hand
    std::string waiting_;
    LoopTime retry_at_{0};
};

}  // namespace quorate::broker::mqttsn
