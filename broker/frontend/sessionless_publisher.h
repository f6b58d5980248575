// The transport of an MQTT 5 client that only publishes and has no session. This class makes up the
// CONNECT and answers it without a command to a shard. The front-end handles the rest as usual.
//
//   open(): Fresh --begin_login()--> LoggingIn --finish_login()--> Ready;  any of them --> Ended
//
// Thread: the event loop's. Owner: any object, which must keep the publisher until the client's
// transport is closed. The virtual hooks run inside events of the front-end, so they must not call
// the front-end. The exception is on_publish(), which may use take_rate() and forward().
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "broker/frontend/front_end.h"

namespace quorate::broker {

class SessionlessPublisher : public ClientTransport {
  public:
    enum class State : uint8_t { Fresh, LoggingIn, Ready, Ended };

    [[nodiscard]] Client& client() const { return *client_; }
    [[nodiscard]] State state() const { return state_; }
    // Requires: state() is Ended.
    [[nodiscard]] const CloseCause& end_cause() const { return end_cause_; }
    // Closes the client's transport, if there is a client, and resets the state to Fresh.
    void close();

    // These implement ClientTransport.
    std::byte* prepare(std::size_t size) final;
    void commit(std::size_t size) final;
    std::size_t output_bytes() const final { return 0; }
    ByteView unread() const final { return {}; }
    void await_drain() final {}
    void pause_reading() final {}
    void resume_reading(bool again) override;
    void close_after_flush() override { wake(); }
    void abort() override;

  protected:
    // `rates` holds the buckets that take_rate() charges. It is null for a trusted client.
    SessionlessPublisher(FrontEnd& front_end, ClientRates* rates)
        : front_end_(front_end), rates_(rates) {}

    // Creates the client, which has no session and no per-connection rate limits. With a `proof`,
    // the client is that user and skips authentication.
    void open(ClientPolicy policy = {}, std::unique_ptr<const Proof> proof = nullptr);
    [[nodiscard]] bool is_open() const { return client_ != nullptr; }
    // Encodes a CONNECT into packet().
    void begin_login(std::string_view client_id, std::optional<std::string_view> username = {},
                     std::optional<std::string_view> password = {});
    // Feeds the CONNECT and answers it once it is accepted. Returns true if this call answered it.
    bool finish_login();
    // Returns the packet that the front-end has not consumed yet.
    [[nodiscard]] std::string& packet() { return packet_; }
    [[nodiscard]] const std::string& packet() const { return packet_; }
    // Offers packet() to the front-end. Returns false if it was not consumed and must be fed again.
    bool feed();
    // Calls on_ack() for each PUBACK and PUBREC since the last call.
    void read_acks();
    // Charges limits.publish_rate and limits.publish_bytes. Each message may come from a new
    // client, so the buckets belong to the user, or to the address of an anonymous client. Returns
    // false, and charges nothing, if a limit is reached. With `report`, that is counted and logged.
    [[nodiscard]] bool take_rate(const mqtt::MessageView& message, bool report);
    // Publishes a message that take_rate() has charged, and refunds the charge if it has to wait.
    [[nodiscard]] PublishVerdict forward(const InboundPublish& publish);
    [[nodiscard]] FrontEnd& front_end() const { return front_end_; }

    // Is called when there is something to feed or read, or when the client has ended.
    virtual void wake() {}
    // Is called when the channel has read a PUBLISH.
    virtual PublishVerdict on_publish(const InboundPublish& publish) { return forward(publish); }
    // These two receive the calls of the Client methods with the same names.
    virtual void on_throttled(bool /*by_rate*/) {}
    virtual void on_envelope(uint32_t /*ticket*/, const EnvelopeResult& /*result*/) {}
    virtual void on_ack(const mqtt::Ack& /*ack*/) {}

  private:
    class SessionlessClient;
    void refund(std::size_t bytes);

    FrontEnd& front_end_;
    ClientRates* rates_;
    uint64_t rate_key_ = 0;  // the key of the message bucket; ~rate_key_ is the byte bucket's
    Client* client_ = nullptr;
    State state_ = State::Fresh;
    CloseCause end_cause_;
    std::string packet_;
    std::string output_;
    std::size_t output_size_ = 0;  // the committed bytes of output_
};

}  // namespace quorate::broker
