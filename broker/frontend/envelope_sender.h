// Sends the publishes that go to one shard instead of to a topic's owner: delayed messages, and
// commands to one device. Each is a numbered command, whose result the publisher receives.
//
// Thread: the event loop's. Owner: the front-end. Errors: a refusal is a reason code and a text.
// Bounded: by the lanes, and by the Receive Maximum or the requests of each caller. Spec: G19, G20.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "broker/frontend/loop_context.h"
#include "proto/mqtt/envelope.h"

namespace quorate::broker {

class EnvelopeSender {
  public:
    EnvelopeSender(LoopContext& loop, FrontEnd& front_end) : loop_(loop), front_end_(front_end) {}

    // Returns nothing if the publish is well formed and the cluster supports it, else the refusal.
    [[nodiscard]] std::optional<PublishVerdict> check(Client& client,
                                                      const InboundPublish& publish);
    // Returns nothing if the client may send the command, and Busy while the auth hook is asked.
    [[nodiscard]] std::optional<PublishVerdict> authorize_device_command(
        Client& client, const InboundPublish& publish);
    // Requires: the publish has passed every check.
    [[nodiscard]] PublishVerdict send(Client& client, const InboundPublish& publish);

    // Returns true if send() has just taken this PUBLISH, so that Client::on_envelope() follows.
    [[nodiscard]] bool awaits(const Client& client, uint32_t ticket) const {
        const auto last = open_.find(last_token_);
        return last != open_.end() && last->second.client == client.key() &&
               last->second.ticket == ticket && last->second.qos != mqtt::QoS::AtMostOnce;
    }
    // Returns false if the token belongs to another handler.
    [[nodiscard]] bool on_answer(uint64_t token, const cluster::Answer& answer) {
        return !open_.empty() && take_answer(token, answer);
    }
    void on_device_command_end(const mqtt::DeviceCommandEnd& end);
    // Returns the QoS at which a clean session gets the command; see mqtt::command_qos().
    [[nodiscard]] mqtt::QoS delivery_qos(const Client& device, const mqtt::MessageView& command);
    // Ends the waits that have timed out. Runs ten times a second.
    void tick();

  private:
    struct Open {
        ClientKey client;
        uint32_t ticket = 0;  // see InboundPublish
        PacketId packet_id;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool command = false;
        bool accepted = false;  // The shard has the command, and the caller waits for its end.
        uint32_t wait_s = 0;
        LoopTime since{0};
        LoopTime deadline{0};
        ShardId shard{};  // of a delayed message
    };

    [[nodiscard]] bool take_answer(uint64_t token, const cluster::Answer& answer);
    [[nodiscard]] ShardId delaying_shard(const Client& client, std::string_view topic) const;
    [[nodiscard]] bool send_delayed(Client& client, const InboundPublish& publish, uint64_t token);
    [[nodiscard]] bool send_device_command(Client& client, const InboundPublish& publish,
                                           uint64_t token);
    [[nodiscard]] PublishVerdict refuse(Client& client, const InboundPublish& publish,
                                        const EnvelopeResult& result);
    void finish(const Open& open, const EnvelopeResult& result);
    void acknowledge(Client& client, const Open& open, mqtt::ReasonCode code);
    void log_refusal(Client& client, bool command, const EnvelopeResult& result);

    LoopContext& loop_;
    FrontEnd& front_end_;
    std::unordered_map<uint64_t, Open> open_;  // by token
    uint64_t last_token_ = 0;
};

}  // namespace quorate::broker
