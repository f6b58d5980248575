// A rig with which a test plays the client.
#pragma once

#include <string>

#include "tests/unit/catch.h"
#include "tests/unit/mqttsn/rig.h"

namespace quorate::broker::mqttsn::test {

using enum Type;
using mqtt::QoS;

inline constexpr uint8_t kQos1 = flags_of(QoS::AtLeastOnce);
inline constexpr uint8_t kQos2 = flags_of(QoS::ExactlyOnce);
inline constexpr uint8_t kPredefined = static_cast<uint8_t>(TopicType::Predefined);
inline constexpr Message kWake{.type = Pingreq, .data = "c"};

inline Message connect_with(uint8_t flags) {
    return {.type = Connect, .flags = flags, .number = kProtocolId, .duration = 60, .data = "c"};
}

inline Message predefined(uint8_t qos, uint16_t id, std::string_view payload) {
    return {.type = Publish,
            .flags = static_cast<uint8_t>(qos | kPredefined),
            .topic_id = 7,
            .message_id = id,
            .data = payload};
}

class Scene : public Rig {
  public:
    void say(const Message& message) {
        receive(message);
        commit();
    }
    // Valid until the next call.
    Message hear(Type type, ReturnCode code = ReturnCode::Accepted) {
        REQUIRE_FALSE(sent.empty());
        heard_ = sent.front();
        sent.pop_front();
        const Message message = decode(as_bytes(heard_)).value_or(Message{});
        REQUIRE(static_cast<int>(message.type) == static_cast<int>(type));
        REQUIRE(static_cast<int>(message.code) == static_cast<int>(code));
        REQUIRE(channel_error.empty());
        return message;
    }
    Message ask(const Message& message, Type answer, ReturnCode code = ReturnCode::Accepted) {
        say(message);
        return hear(answer, code);
    }
    void connect(uint8_t flags = 0) { ask(connect_with(flags), Connack); }
    void fall_asleep() { ask({.type = Disconnect, .duration = 100}, Disconnect); }
    uint16_t subscribe(std::string_view filter) {
        return ask({.type = Subscribe, .flags = kQos1, .message_id = 900, .data = filter}, Suback)
            .topic_id;
    }
    void enqueue(const std::string& topic, const std::string& payload, QoS qos = QoS::AtLeastOnce) {
        shard.queue.push_back({topic, payload, qos});
        commit();
    }
    void answer(const Message& to, Type type, ReturnCode code = ReturnCode::Accepted) {
        say({.type = type, .topic_id = to.topic_id, .message_id = to.message_id, .code = code});
    }

  private:
    std::string heard_;
};

}  // namespace quorate::broker::mqttsn::test
