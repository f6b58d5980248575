// Messages for the client, in the channel's order and with one exchange open at a time.
//
//   Idle -> Storing -> Registering -> Waiting -> Publishing -> Committing -> Releasing -> Idle
//           (the ID)   (REGACK)       (Inbound)  (PUBACK,      (the shard)   (PUBCOMP)
//                                                 PUBREC)
//
// A client that does not answer is lost, and its message stays queued. One that ignores a request
// while it answers probes stays connected, and the message is given up; see IgnoreWatch.
// Message IDs are the channel's packet identifiers, which stay the same through a fail-over.
// Bounded: the channel counts queued_bytes() as unsent output.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "broker/edge/mqttsn/ignore_watch.h"
#include "broker/edge/mqttsn/inbound.h"
#include "broker/edge/mqttsn/link.h"
#include "broker/edge/mqttsn/topic_table.h"
#include "proto/mqtt/packets.h"

namespace quorate::broker::mqttsn {

class Outbound {
  public:
    Outbound(PeerContext& context, TopicTable& topics, const Inbound& inbound, uint16_t random);

    // From and for the session's Notes.
    void restore(const UnansweredByKind& earlier) { watch_.restore(earlier); }
    [[nodiscard]] UnansweredByKind unanswered(bool wake_up) const {
        return watch_.result(wake_up || !ran_out_);
    }

    // From the channel.
    void push(const mqtt::PublishView& publish);
    void release(uint16_t packet_id);
    // REGACK, PUBACK, PUBREC, PUBCOMP or PINGRESP of the client.
    void on_ack(const Message& message);
    // Any datagram of a client that has shown in this connection that it hears the gateway.
    void on_heard() { watch_.on_hint(); }
    // After TopicTable::on_restart().
    void on_restart();
    // Sends what can be sent; to be called after every event.
    void advance();

    // Sends the open request again, if there is one, but at most Settings::retries times: what
    // asks for it is short and may be forged.
    void repeat_on_request();
    [[nodiscard]] std::optional<LoopTime> deadline() const;
    // Without `may_repeat` the attempt is counted, but nothing is sent. True: advance() is due.
    [[nodiscard]] bool tick(bool may_repeat);

    [[nodiscard]] bool idle() const { return queue_.empty(); }
    [[nodiscard]] std::size_t queued_bytes() const { return queued_bytes_; }
    [[nodiscard]] MessageSummary open_message() const;

  private:
    enum class Step : uint8_t {
        Idle,
        Storing,
        Registering,
        Waiting,
        Publishing,
        Committing,
        Releasing
    };
    struct Item {
        std::string topic{};  // empty: only PUBREL is left to send
        std::string payload{};
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool retain = false;
        bool dup = false;
        uint16_t packet_id = 0;
        uint16_t topic_id = 0;
        TopicType topic_type = TopicType::Normal;
        uint32_t rejections = 0;     // with "invalid topic ID"
        uint32_t sent_with_dup = 0;  // and not rejected yet
        bool without_dup = false;    // the client does not support the flag
        bool unannounced = false;    // its REGISTER got no answer
        bool waited = false;

        [[nodiscard]] std::size_t bytes() const {
            return sizeof(Item) + topic.size() + payload.size();
        }
    };

    void start(Item& item);
    void announce(Item& item, TopicTable::Entry& entry);
    void publish(Item& item, TopicType type, uint16_t topic_id);
    void begin(Step step);
    [[nodiscard]] bool awaits_answer() const;
    [[nodiscard]] Message registration(const Item& item) const;
    void next_register_id();
    void transmit();
    void probe();
    [[nodiscard]] bool on_probe_answer(const Message& message);
    [[nodiscard]] bool publish_unannounced();
    void give_up();
    void repeat();
    void on_regack(const Message& message);
    void on_puback(const Message& message);
    void on_qos0_rejected(uint16_t topic_id);
    void discard(Discard cause);
    void pop();

    PeerContext& context_;
    TopicTable& topics_;
    const Inbound& inbound_;
    IgnoreWatch watch_;
    std::list<Item> queue_;
    std::list<Item> last_qos0_;  // at most one, in case the client does not know its ID
    std::size_t queued_bytes_ = 0;
    Step step_ = Step::Idle;  // of the first item
    uint16_t register_id_;
    bool probed_ = false;         // behind a transmission of the open request
    bool pinged_ = false;         // in this connection
    bool answers_pings_ = false;  // the same
    bool in_reach_ = false;       // a probe was answered since `repeats_` began
    bool ran_out_ = false;        // of repeats
    uint64_t waits_for_ = 0;      // see Inbound::precedes()
    uint32_t repeats_ = 0;
    uint32_t requested_repeats_ = 0;
    LoopTime due_{0};
};

}  // namespace quorate::broker::mqttsn
