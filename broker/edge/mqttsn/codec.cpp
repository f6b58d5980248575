#include "broker/edge/mqttsn/codec.h"

#include "proto/mqtt/wire.h"

namespace quorate::broker::mqttsn {
namespace {

// The fields of a body, which every type has in this order.
constexpr unsigned kFlagsField = 1U << 0U;
constexpr unsigned kNumberField = 1U << 1U;
constexpr unsigned kDurationField = 1U << 2U;
constexpr unsigned kTopicField = 1U << 3U;
constexpr unsigned kIdField = 1U << 4U;
constexpr unsigned kCodeField = 1U << 5U;
constexpr unsigned kDataField = 1U << 6U;
constexpr unsigned kMayBeEmpty = 1U << 7U;

constexpr uint8_t kLongForm = 0x01;
constexpr std::size_t kShortFormMax = 255;

std::optional<unsigned> layout_of(Type type) {
    switch (type) {
        case Type::Advertise:
            return kNumberField | kDurationField;
        case Type::SearchGw:
            return kNumberField;
        case Type::GwInfo:
            return kNumberField | kDataField;
        case Type::Connect:
            return kFlagsField | kNumberField | kDurationField | kDataField;
        case Type::Connack:
        case Type::WillTopicResp:
        case Type::WillMsgResp:
            return kCodeField;
        case Type::WillTopicReq:
        case Type::WillMsgReq:
        case Type::Pingresp:
            return 0;
        case Type::WillTopic:
        case Type::WillTopicUpd:
            return kFlagsField | kDataField | kMayBeEmpty;
        case Type::WillMsg:
        case Type::WillMsgUpd:
        case Type::Pingreq:
            return kDataField;
        case Type::Register:
            return kTopicField | kIdField | kDataField;
        case Type::Regack:
        case Type::Puback:
            return kTopicField | kIdField | kCodeField;
        case Type::Publish:
            return kFlagsField | kTopicField | kIdField | kDataField;
        case Type::Pubcomp:
        case Type::Pubrec:
        case Type::Pubrel:
        case Type::Unsuback:
            return kIdField;
        case Type::Subscribe:
        case Type::Unsubscribe:
            return kFlagsField | kIdField | kDataField;
        case Type::Suback:
            return kFlagsField | kTopicField | kIdField | kCodeField;
        case Type::Disconnect:
            return kDurationField | kMayBeEmpty;
    }
    return std::nullopt;
}

unsigned fields_to_write(const Message& message) {
    const unsigned layout = layout_of(message.type).value_or(0);
    const bool empty = message.flags == 0 && message.duration == 0 && message.data.empty();
    return (layout & kMayBeEmpty) != 0 && empty ? 0 : layout;
}

bool read_body(mqtt::WireReader& reader, unsigned layout, Message& out) {
    if ((layout & kMayBeEmpty) != 0 && reader.empty()) return true;
    uint8_t code = 0;
    if ((layout & kFlagsField) != 0 && !reader.u8(out.flags)) return false;
    if ((layout & kNumberField) != 0 && !reader.u8(out.number)) return false;
    if ((layout & kDurationField) != 0 && !reader.u16(out.duration)) return false;
    if ((layout & kTopicField) != 0 && !reader.u16(out.topic_id)) return false;
    if ((layout & kIdField) != 0 && !reader.u16(out.message_id)) return false;
    if ((layout & kCodeField) != 0 && !reader.u8(code)) return false;
    out.code = static_cast<ReturnCode>(code);
    if ((layout & kDataField) == 0) return reader.empty();
    out.data = reader.rest();
    return true;
}

}  // namespace

uint16_t id_of_bytes(std::string_view bytes) {
    return static_cast<uint16_t>(static_cast<uint8_t>(bytes[0]) << 8U |
                                 static_cast<uint8_t>(bytes[1]));
}

std::string short_name(uint16_t id) {
    return {static_cast<char>(id >> 8U), static_cast<char>(id & 0xFFU)};
}

std::optional<Message> decode(ByteView datagram) {
    mqtt::WireReader reader(datagram);
    uint8_t first = 0;
    if (!reader.u8(first)) return std::nullopt;
    uint16_t length = first;
    if (first == kLongForm && !reader.u16(length)) return std::nullopt;
    const std::size_t length_bytes = first == kLongForm ? 3 : 1;
    if (length <= length_bytes || length > datagram.size()) return std::nullopt;
    mqtt::WireReader body(datagram.subspan(length_bytes, length - length_bytes));
    uint8_t type = 0;
    if (!body.u8(type)) return std::nullopt;
    Message message{.type = static_cast<Type>(type)};
    const std::optional<unsigned> layout = layout_of(message.type);
    if (!layout || !read_body(body, *layout, message)) return std::nullopt;
    const bool names_filter = message.type == Type::Subscribe || message.type == Type::Unsubscribe;
    if (names_filter && message.topic_type() != TopicType::Normal && message.data.size() != 2)
        return std::nullopt;
    return message;
}

std::size_t encoded_size(const Message& message) {
    const unsigned fields = fields_to_write(message);
    std::size_t size = 2;
    for (const unsigned field : {kFlagsField, kNumberField, kCodeField})
        size += (fields & field) != 0 ? 1U : 0U;
    for (const unsigned field : {kDurationField, kTopicField, kIdField})
        size += (fields & field) != 0 ? 2U : 0U;
    if ((fields & kDataField) != 0) size += message.data.size();
    return size > kShortFormMax ? size + 2 : size;
}

void encode(const Message& message, std::string& out) {
    const unsigned fields = fields_to_write(message);
    const auto size = static_cast<uint32_t>(encoded_size(message));
    out.clear();
    if (size > kShortFormMax) {
        mqtt::append_u8(out, kLongForm);
        mqtt::append_u16(out, size);
    } else {
        mqtt::append_u8(out, size);
    }
    mqtt::append_u8(out, static_cast<uint8_t>(message.type));
    if ((fields & kFlagsField) != 0) mqtt::append_u8(out, message.flags);
    if ((fields & kNumberField) != 0) mqtt::append_u8(out, message.number);
    if ((fields & kDurationField) != 0) mqtt::append_u16(out, message.duration);
    if ((fields & kTopicField) != 0) mqtt::append_u16(out, message.topic_id);
    if ((fields & kIdField) != 0) mqtt::append_u16(out, message.message_id);
    if ((fields & kCodeField) != 0) mqtt::append_u8(out, static_cast<uint8_t>(message.code));
    if ((fields & kDataField) != 0) out.append(message.data);
}

bool sent_by_clients(Type type) {
    switch (type) {
        case Type::Advertise:
        case Type::GwInfo:  // only to other clients
        case Type::Connack:
        case Type::WillTopicReq:
        case Type::WillMsgReq:
        case Type::Suback:
        case Type::Unsuback:
        case Type::WillTopicResp:
        case Type::WillMsgResp:
            return false;
        default:
            return true;
    }
}

ReturnCode return_code(mqtt::ReasonCode reason) {
    using enum mqtt::ReasonCode;
    switch (reason) {
        case UnspecifiedError:
        case ImplementationSpecificError:
        case ServerUnavailable:
        case ServerBusy:
        case ServerShuttingDown:
        case PacketIdentifierInUse:
        case MessageRateTooHigh:
        case QuotaExceeded:
        case UseAnotherServer:
        case ServerMoved:
        case ConnectionRateExceeded:
            return ReturnCode::Congestion;
        default:
            return mqtt::is_failure(reason) ? ReturnCode::NotSupported : ReturnCode::Accepted;
    }
}

}  // namespace quorate::broker::mqttsn
