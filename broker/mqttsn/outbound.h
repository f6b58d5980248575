// Messages for the client, in the channel's order and with one exchange open at a time.
//
//   Idle -> Storing -> Registering -> Publishing -> Committing -> Releasing -> Idle
//           (the ID)   (REGACK)       (PUBACK, PUBREC)  (the shard)  (PUBCOMP)
//
// Message IDs are the channel's packet identifiers, which stay the same through a fail-over.
// Bounded: the channel counts queued_bytes() as unsent output.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "broker/mqttsn/link.h"
#include "broker/mqttsn/topic_table.h"
#include "proto/mqtt/packets.h"

namespace quorate::broker::mqttsn {

class Outbound {
  public:
    Outbound(PeerContext& context, TopicTable& topics, uint16_t random)
        : context_(context), topics_(topics), register_id_(random) {}

    // From the channel.
    void push(const mqtt::PublishView& publish);
    void release(uint16_t packet_id);
    // REGACK, PUBACK, PUBREC or PUBCOMP of the client.
    void on_ack(const Message& message);
    // Sends what can be sent; to be called after every event.
    void advance();

    // Sends the open request again, if there is one, but at most Settings::retries times: what
    // asks for it is short and may be forged.
    void repeat_on_request();
    [[nodiscard]] std::optional<LoopTime> deadline() const;
    // Without `may_repeat` the attempt is counted, but nothing is sent.
    void tick(bool may_repeat);

    [[nodiscard]] bool idle() const { return queue_.empty(); }
    [[nodiscard]] std::size_t queued_bytes() const { return queued_bytes_; }

  private:
    enum class Step : uint8_t { Idle, Storing, Registering, Publishing, Committing, Releasing };
    struct Item {
        std::string topic{};  // empty: only PUBREL is left to send
        std::string payload{};
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool retain = false;
        bool dup = false;
        uint16_t packet_id = 0;
        uint16_t topic_id = 0;
        TopicType topic_type = TopicType::Normal;
        uint32_t rejections = 0;  // with "invalid topic ID"

        [[nodiscard]] std::size_t bytes() const {
            return sizeof(Item) + topic.size() + payload.size();
        }
    };

    void start(Item& item);
    void publish(Item& item, TopicType type, uint16_t topic_id);
    void begin(Step step);
    void transmit();
    void repeat();
    void on_regack(const Message& message);
    void on_puback(const Message& message);
    void on_qos0_rejected(uint16_t topic_id);
    void discard(Discard cause);
    void pop();

    PeerContext& context_;
    TopicTable& topics_;
    std::list<Item> queue_;
    std::list<Item> last_qos0_;  // at most one, in case the client does not know its ID
    std::size_t queued_bytes_ = 0;
    Step step_ = Step::Idle;  // of the first item
    uint16_t register_id_;
    uint32_t repeats_ = 0;
    uint32_t requested_repeats_ = 0;
    LoopTime due_{0};
};

}  // namespace quorate::broker::mqttsn
