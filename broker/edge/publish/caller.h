// One login on a connection of the publish API. It feeds PUBLISH packets to the front end, one at a
// time, and turns the answers into outcomes.
//
// Thread: the loop's. Owner: the ApiConnection, until its client's transport is closed. Errors: as
// outcomes. Bounded: one list that is being fed, and mqtt.receive_maximum unanswered messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/edge/publish/codec.h"
#include "broker/frontend/sessionless_publisher.h"

namespace quorate::broker::publish {

class Caller final : public SessionlessPublisher {
  public:
    using Replies = std::vector<std::pair<RequestId, std::vector<Outcome>>>;

    // The user() of `connection` becomes the client, and its on_writable() has to call run().
    Caller(FrontEnd& front_end, Connection& connection, const Codec& codec);

    [[nodiscard]] const Login& login() const { return login_; }
    // Some messages have not been handed to the front end.
    [[nodiscard]] bool feeding() const { return next_ < messages_.size(); }
    [[nodiscard]] bool working() const { return state() == State::LoggingIn || !requests_.empty(); }

    // Requires: Fresh.
    void log_in(const Login& login);
    // Requires: Ready and not feeding(); `messages` is not empty.
    void submit(RequestId id, std::vector<Message> messages);
    // Does what can be done, and returns the requests that are complete. Once Ended, that is all.
    // Not from inside an event of the front end. While feeding() it is due every 100 ms.
    [[nodiscard]] Replies run();

    // Of ClientTransport:
    std::size_t buffered_bytes() const override;
    void abort() override { connection_.abort(); }
    PeerAddress peer() const override { return login_.address.value_or(connection_.peer()); }
    uint16_t listener() const override { return connection_.listener(); }
    const TlsPeer* tls() const override { return connection_.tls(); }
    bool withdrawn(const TlsContext& now) const override { return connection_.withdrawn(now); }
    void set_established() override { connection_.set_established(); }

  private:
    struct Request {
        std::vector<Outcome> outcomes;
        std::size_t open = 0;  // messages without an outcome
    };
    struct Position {
        RequestId request = 0;
        std::size_t index = 0;
    };

    void wake() override;
    PublishVerdict on_publish(const InboundPublish& publish) override;
    void on_throttled(bool by_rate) override { waited_for_rate_ = by_rate; }
    void on_envelope(uint32_t ticket, const EnvelopeResult& result) override;
    void on_ack(const mqtt::Ack& ack) override;
    // Whether the list still waits to hear whose session has the client ID. It sets `stopped_` if
    // that is another user's.
    [[nodiscard]] bool awaits_client_id();
    void on_client_id(RequestId id, ClientIdUse use);
    // False: nothing more can be fed for the moment.
    [[nodiscard]] bool feed_message();
    [[nodiscard]] PacketId free_packet_id();
    void next_message();
    void settle(Position position, Outcome outcome);
    void settle_all();

    Connection& connection_;
    const Codec& codec_;
    Login login_;
    bool running_ = false;
    uint16_t window_ = 1;  // the Receive Maximum of this client

    std::map<RequestId, Request> requests_;
    Replies complete_;
    // The list that is being fed:
    RequestId feeding_id_ = 0;
    std::vector<Message> messages_;
    std::size_t message_bytes_ = 0;
    std::size_t next_ = 0;
    LoopTime deadline_{0};            // for the front end to take its messages
    bool waited_for_rate_ = false;    // the last time that one of them waited
    std::optional<Outcome> stopped_;  // of the rest: none may overtake one that is sent again
    enum class IdCheck : uint8_t { Due, Asked, Done };
    IdCheck id_check_ = IdCheck::Done;
    LoopTime id_check_at_{0};  // when it is due

    PacketId packet_id_;
    uint16_t last_id_ = 0;
    std::optional<Outcome> verdict_;                  // on packet(), if no acknowledgement tells it
    std::unordered_map<uint16_t, Position> unacked_;  // by packet identifier
    // Delayed messages and commands, by their tickets. Their outcome does not come with the
    // acknowledgement.
    std::unordered_map<uint32_t, Position> enveloped_;
    bool settled_apart_ = false;  // packet() is one of them
    std::string releases_;        // PUBREL packets
};

}  // namespace quorate::broker::publish
