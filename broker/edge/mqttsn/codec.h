// The messages of MQTT-SN 1.2 (§5), in both directions. One datagram is one message; what
// follows its length is padding.
//
// Thread: any; pure functions that allocate nothing but their output.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/bytes.h"
#include "proto/mqtt/types.h"

namespace quorate::broker::mqttsn {

enum class Type : uint8_t {
    Advertise = 0x00,
    SearchGw = 0x01,
    GwInfo = 0x02,
    Connect = 0x04,
    Connack = 0x05,
    WillTopicReq = 0x06,
    WillTopic = 0x07,
    WillMsgReq = 0x08,
    WillMsg = 0x09,
    Register = 0x0A,
    Regack = 0x0B,
    Publish = 0x0C,
    Puback = 0x0D,
    Pubcomp = 0x0E,
    Pubrec = 0x0F,
    Pubrel = 0x10,
    Subscribe = 0x12,
    Suback = 0x13,
    Unsubscribe = 0x14,
    Unsuback = 0x15,
    Pingreq = 0x16,
    Pingresp = 0x17,
    Disconnect = 0x18,
    WillTopicUpd = 0x1A,
    WillTopicResp = 0x1B,
    WillMsgUpd = 0x1C,
    WillMsgResp = 0x1D,
};

enum class ReturnCode : uint8_t { Accepted, Congestion, InvalidTopicId, NotSupported };
enum class TopicType : uint8_t { Normal, Predefined, Short, Reserved };

inline constexpr uint8_t kDup = 0x80;
inline constexpr uint8_t kQosMinusOne = 0x60;
inline constexpr uint8_t kRetain = 0x10;
inline constexpr uint8_t kWill = 0x08;
inline constexpr uint8_t kCleanSession = 0x04;
inline constexpr uint8_t kProtocolId = 0x01;
inline constexpr std::size_t kMessageBytesMax = 65'535;

// Fields that a type does not have are zero.
struct Message {
    Type type = Type::Pingreq;
    uint8_t flags = 0;
    uint8_t number = 0;     // protocol ID, gateway ID or radius
    uint16_t duration = 0;  // a DISCONNECT without one has 0
    uint16_t topic_id = 0;
    uint16_t message_id = 0;
    ReturnCode code = ReturnCode::Accepted;  // may be a reserved value
    // Payload, topic name or client ID. In SUBSCRIBE and UNSUBSCRIBE also the two bytes of a
    // predefined ID. A will topic that is empty deletes the will.
    std::string_view data{};

    [[nodiscard]] bool has(uint8_t flag) const { return (flags & flag) == flag; }
    // Requires: not kQosMinusOne.
    [[nodiscard]] mqtt::QoS qos() const { return static_cast<mqtt::QoS>((flags >> 5U) & 3U); }
    [[nodiscard]] TopicType topic_type() const { return static_cast<TopicType>(flags & 3U); }
    bool operator==(const Message&) const = default;
};

[[nodiscard]] constexpr uint8_t flags_of(mqtt::QoS qos, TopicType type = TopicType::Normal,
                                         bool retain = false, bool dup = false) {
    return static_cast<uint8_t>(static_cast<unsigned>(qos) << 5U | static_cast<unsigned>(type) |
                                (retain ? kRetain : 0U) | (dup ? kDup : 0U));
}

// A short topic name travels in the place of a topic ID. Requires: two bytes.
[[nodiscard]] uint16_t id_of_bytes(std::string_view bytes);
[[nodiscard]] std::string short_name(uint16_t id);

// None: malformed, or the encapsulation of a forwarder. The result points into `datagram`.
[[nodiscard]] std::optional<Message> decode(ByteView datagram);
[[nodiscard]] std::size_t encoded_size(const Message& message);
// Replaces `out`. Requires: at most kMessageBytesMax.
void encode(const Message& message, std::string& out);

[[nodiscard]] bool sent_by_clients(Type type);
// Congestion for what may succeed later, NotSupported for other failures.
[[nodiscard]] ReturnCode return_code(mqtt::ReasonCode reason);

}  // namespace quorate::broker::mqttsn
