// One login on a connection of the publish API, as an MQTT 5 client without a session. It feeds
// CONNECT and PUBLISH packets to the front end, one at a time, and turns the answers into outcomes.
//
//   Fresh --log_in()--> LoggingIn --> Ready --submit()...;  any of them --> Ended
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

#include "broker/frontend/front_end.h"
#include "broker/publish/codec.h"

namespace quorate::broker::publish {

class Caller final : public ClientTransport {
  public:
    enum class State : uint8_t { Fresh, LoggingIn, Ready, Ended };
    struct Parts {
        FrontEnd& front_end;
        ClientRates& rates;
        Connection& connection;  // its user() is the client; on_writable() has to call run()
        const Codec& codec;
    };
    using Replies = std::vector<std::pair<RequestId, std::vector<Outcome>>>;

    explicit Caller(const Parts& parts);

    [[nodiscard]] Client& client() const { return *client_; }
    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] const Login& login() const { return login_; }
    // Requires: Ended.
    [[nodiscard]] const CloseCause& end_cause() const { return end_cause_; }
    // Some messages have not been handed to the front end.
    [[nodiscard]] bool feeding() const { return next_ < messages_.size(); }
    [[nodiscard]] bool working() const { return state_ == State::LoggingIn || !requests_.empty(); }

    // Requires: Fresh.
    void log_in(const Login& login);
    // Requires: Ready and not feeding(); `messages` is not empty.
    void submit(RequestId id, std::vector<Message> messages);
    // Does what can be done, and returns the requests that are complete. Once Ended, that is all.
    // Not from inside an event of the front end. While feeding() it is due every 100 ms.
    [[nodiscard]] Replies run();

    // Of ClientTransport:
    std::byte* prepare(std::size_t size) override;
    void commit(std::size_t size) override;
    std::size_t output_bytes() const override { return 0; }
    ByteView unread() const override { return {}; }
    void await_drain() override {}
    std::size_t buffered_bytes() const override;
    void pause_reading() override {}
    void resume_reading(bool again) override;
    void close_after_flush() override { wake(); }
    void abort() override { parts_.connection.abort(); }
    PeerAddress peer() const override { return parts_.connection.peer(); }
    uint16_t listener() const override { return parts_.connection.listener(); }
    const TlsPeer* tls() const override { return parts_.connection.tls(); }
    bool withdrawn(const TlsContext& now) const override {
        return parts_.connection.withdrawn(now);
    }
    void set_established() override { parts_.connection.set_established(); }

  private:
    class SessionlessClient;
    struct Request {
        std::vector<Outcome> outcomes;
        std::size_t open = 0;  // messages without an outcome
    };
    struct Position {
        RequestId request = 0;
        std::size_t index = 0;
    };

    void wake();
    // False: the front end has not taken packet_ yet.
    [[nodiscard]] bool feed();
    void finish_login();
    // False: nothing more can be fed for the moment.
    [[nodiscard]] bool feed_message();
    [[nodiscard]] PacketId free_packet_id();
    void next_message();
    [[nodiscard]] PublishVerdict publish(const InboundPublish& publish);
    void read_acks();
    void settle(Position position, Outcome outcome);
    void settle_all();

    Parts parts_;
    Client* client_ = nullptr;
    State state_ = State::Fresh;
    Login login_;
    CloseCause end_cause_;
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

    std::string packet_;  // that the front end has not taken yet
    PacketId packet_id_;
    uint16_t last_id_ = 0;
    std::optional<Outcome> verdict_;                  // on packet_, if no acknowledgement tells it
    std::unordered_map<uint16_t, Position> unacked_;  // by packet identifier
    std::string releases_;                            // PUBREL packets
    std::string acks_;                                // the client's output
    std::size_t acks_size_ = 0;                       // committed
};

}  // namespace quorate::broker::publish
