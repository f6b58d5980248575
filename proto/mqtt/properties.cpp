#include "proto/mqtt/properties.h"

#include <array>

#include "proto/base/assert.h"
#include "proto/mqtt/utf8.h"
#include "proto/mqtt/wire.h"

namespace quorate::mqtt {
namespace {

using enum PropertyOwner;

constexpr std::size_t kIdEnd = 0x2B;

struct Row {
    PropertyType type = PropertyType::None;
    uint16_t owners = 0;  // one bit per PropertyOwner
    const char* repeated = nullptr;
    const char* misplaced = nullptr;
};

template <typename... Owners>
constexpr uint16_t in(Owners... owners) {
    return static_cast<uint16_t>(((1U << static_cast<unsigned>(owners)) | ... | 0U));
}

constexpr uint16_t kEverywhereButWill =
    in(Connect, Connack, Publish, Puback, Pubrec, Pubrel, Pubcomp, Subscribe, Suback, Unsubscribe,
       Unsuback, Disconnect, Auth);

// A macro, because the texts of a DecodeResult are literals.
#define QUORATE_PROPERTY(ID, NAME, TYPE, OWNERS)                                         \
    table[static_cast<std::size_t>(ID)] = {TYPE, OWNERS, "property occurs twice: " NAME, \
                                           "property is not allowed in this packet: " NAME}

// MQTT 5 §2.2.2.2, table 2-4.
constexpr std::array<Row, kIdEnd> make_table() {
    std::array<Row, kIdEnd> table{};
    using enum PropertyId;
    using enum PropertyType;
    QUORATE_PROPERTY(PayloadFormatIndicator, "Payload Format Indicator", Byte, in(Publish, Will));
    QUORATE_PROPERTY(MessageExpiryInterval, "Message Expiry Interval", FourByteInteger,
                     in(Publish, Will));
    QUORATE_PROPERTY(ContentType, "Content Type", Utf8String, in(Publish, Will));
    QUORATE_PROPERTY(ResponseTopic, "Response Topic", Utf8String, in(Publish, Will));
    QUORATE_PROPERTY(CorrelationData, "Correlation Data", BinaryData, in(Publish, Will));
    QUORATE_PROPERTY(SubscriptionIdentifier, "Subscription Identifier", VariableByteInteger,
                     in(Publish, Subscribe));
    QUORATE_PROPERTY(SessionExpiryInterval, "Session Expiry Interval", FourByteInteger,
                     in(Connect, Connack, Disconnect));
    QUORATE_PROPERTY(AssignedClientIdentifier, "Assigned Client Identifier", Utf8String,
                     in(Connack));
    QUORATE_PROPERTY(ServerKeepAlive, "Server Keep Alive", TwoByteInteger, in(Connack));
    QUORATE_PROPERTY(AuthenticationMethod, "Authentication Method", Utf8String,
                     in(Connect, Connack, Auth));
    QUORATE_PROPERTY(AuthenticationData, "Authentication Data", BinaryData,
                     in(Connect, Connack, Auth));
    QUORATE_PROPERTY(RequestProblemInformation, "Request Problem Information", Byte, in(Connect));
    QUORATE_PROPERTY(WillDelayInterval, "Will Delay Interval", FourByteInteger, in(Will));
    QUORATE_PROPERTY(RequestResponseInformation, "Request Response Information", Byte, in(Connect));
    QUORATE_PROPERTY(ResponseInformation, "Response Information", Utf8String, in(Connack));
    QUORATE_PROPERTY(ServerReference, "Server Reference", Utf8String, in(Connack, Disconnect));
    QUORATE_PROPERTY(
        ReasonString, "Reason String", Utf8String,
        in(Connack, Puback, Pubrec, Pubrel, Pubcomp, Suback, Unsuback, Disconnect, Auth));
    QUORATE_PROPERTY(ReceiveMaximum, "Receive Maximum", TwoByteInteger, in(Connect, Connack));
    QUORATE_PROPERTY(TopicAliasMaximum, "Topic Alias Maximum", TwoByteInteger,
                     in(Connect, Connack));
    QUORATE_PROPERTY(TopicAlias, "Topic Alias", TwoByteInteger, in(Publish));
    QUORATE_PROPERTY(MaximumQos, "Maximum QoS", Byte, in(Connack));
    QUORATE_PROPERTY(RetainAvailable, "Retain Available", Byte, in(Connack));
    QUORATE_PROPERTY(UserProperty, "User Property", Utf8StringPair, kEverywhereButWill | in(Will));
    QUORATE_PROPERTY(MaximumPacketSize, "Maximum Packet Size", FourByteInteger,
                     in(Connect, Connack));
    QUORATE_PROPERTY(WildcardSubscriptionAvailable, "Wildcard Subscription Available", Byte,
                     in(Connack));
    QUORATE_PROPERTY(SubscriptionIdentifierAvailable, "Subscription Identifier Available", Byte,
                     in(Connack));
    QUORATE_PROPERTY(SharedSubscriptionAvailable, "Shared Subscription Available", Byte,
                     in(Connack));
    return table;
}

#undef QUORATE_PROPERTY

constexpr std::array<Row, kIdEnd> kTable = make_table();

const Row& row_of(PropertyId id) {
    const auto index = static_cast<std::size_t>(id);
    return kTable[index < kIdEnd ? index : 0];
}

DecodeResult check_integer(const Property& property) {
    switch (row_of(property.id).type) {
        case PropertyType::Byte:
            // Every property of one byte is a yes or no.
            if (property.number > 1) return protocol_error("property value is neither 0 nor 1");
            return {};
        case PropertyType::TwoByteInteger:
            if (property.number != 0) return {};
            if (property.id == PropertyId::TopicAlias) {
                return {ReasonCode::TopicAliasInvalid, "topic alias is 0"};
            }
            if (property.id == PropertyId::ReceiveMaximum) {
                return protocol_error("receive maximum is 0");
            }
            return {};
        case PropertyType::FourByteInteger:
            if (property.number == 0 && property.id == PropertyId::MaximumPacketSize) {
                return protocol_error("maximum packet size is 0");
            }
            return {};
        case PropertyType::VariableByteInteger:
            if (property.number == 0) return protocol_error("subscription identifier is 0");
            return {};
        case PropertyType::None:
        case PropertyType::Utf8String:
        case PropertyType::BinaryData:
        case PropertyType::Utf8StringPair:
            return {};
    }
    return {};
}

DecodeResult check_text(const Property& property) {
    if (property.id == PropertyId::ResponseTopic) {
        const TextTraits traits = traits_of(property.text);
        if (traits.wildcard || property.text.empty()) {
            return protocol_error("response topic is empty or contains a wildcard");
        }
    }
    if (!valid_utf8(property.text) || !valid_utf8(property.value)) {
        return malformed("property is not valid UTF-8");
    }
    return {};
}

constexpr PropertySet kForwarded =
    set_of(PropertyId::PayloadFormatIndicator) | set_of(PropertyId::ContentType) |
    set_of(PropertyId::ResponseTopic) | set_of(PropertyId::CorrelationData) |
    set_of(PropertyId::UserProperty);

bool may_repeat(PropertyOwner owner, PropertyId id) {
    return id == PropertyId::UserProperty ||
           (id == PropertyId::SubscriptionIdentifier && owner == Publish);
}

}  // namespace

PropertyType type_of(PropertyId id) {
    return row_of(id).type;
}

bool property_allowed(PropertyOwner owner, PropertyId id) {
    return ((unsigned{row_of(id).owners} >> static_cast<unsigned>(owner)) & 1U) != 0;
}

bool is_forwarded(PropertyId id) {
    return static_cast<std::size_t>(id) < kIdEnd && (kForwarded & set_of(id)) != 0;
}

bool next_property(std::string_view& rest, Property& out) {
    if (rest.empty()) return false;
    WireReader reader(rest.substr(1));
    // Identifiers are Variable Byte Integers, but none is above 127.
    out = Property{static_cast<PropertyId>(rest.front()), 0, {}, {}};
    uint8_t byte = 0;
    uint16_t two = 0;
    bool read = false;
    switch (type_of(out.id)) {
        case PropertyType::None:
            return false;
        case PropertyType::Byte:
            read = reader.u8(byte);
            out.number = byte;
            break;
        case PropertyType::TwoByteInteger:
            read = reader.u16(two);
            out.number = two;
            break;
        case PropertyType::FourByteInteger:
            read = reader.u32(out.number);
            break;
        case PropertyType::VariableByteInteger:
            read = reader.variable(out.number);
            break;
        case PropertyType::Utf8String:
        case PropertyType::BinaryData:
            read = reader.text(out.text);
            break;
        case PropertyType::Utf8StringPair:
            read = reader.text(out.text) && reader.text(out.value);
            break;
    }
    if (read) rest = reader.rest();
    return read;
}

std::optional<uint32_t> PropertyView::number(PropertyId id) const {
    if (!may_have(set_of(id))) return std::nullopt;
    for (const Property& property : *this) {
        if (property.id == id) return property.number;
    }
    return std::nullopt;
}

std::optional<std::string_view> PropertyView::text(PropertyId id) const {
    if (!may_have(set_of(id))) return std::nullopt;
    for (const Property& property : *this) {
        if (property.id == id) return property.text;
    }
    return std::nullopt;
}

DecodeResult check_properties(PropertyOwner owner, std::string_view bytes,
                              const PropertyLimits& limits) {
    PropertyView view;
    return check_properties(owner, bytes, limits, view);
}

DecodeResult check_properties(PropertyOwner owner, std::string_view bytes,
                              const PropertyLimits& limits, PropertyView& out) {
    const std::string_view block = bytes;
    PropertySet seen = 0;
    uint32_t user_count = 0;
    std::size_t user_bytes = 0;
    Property property;
    while (next_property(bytes, property)) {
        const Row& row = row_of(property.id);
        if (!property_allowed(owner, property.id)) {
            return malformed(row.misplaced);
        }
        const PropertySet bit = set_of(property.id);
        if ((seen & bit) != 0 && !may_repeat(owner, property.id)) {
            return protocol_error(row.repeated);
        }
        seen |= bit;
        if (property.id == PropertyId::UserProperty) {
            ++user_count;
            user_bytes += property.text.size() + property.value.size();
            if (user_count > limits.user_properties_max) {
                return {ReasonCode::QuotaExceeded, "too many user properties"};
            }
            if (user_bytes > limits.user_property_bytes_max) {
                return {ReasonCode::QuotaExceeded, "user properties too long"};
            }
        }
        const bool is_text =
            row.type == PropertyType::Utf8String || row.type == PropertyType::Utf8StringPair;
        const DecodeResult result = is_text ? check_text(property) : check_integer(property);
        if (!result.ok()) return result;
    }
    if (!bytes.empty()) return malformed("property is unknown or truncated");
    out = PropertyView(block, seen);
    return {};
}

std::string_view forwarded_properties(PropertyView properties, std::string& scratch) {
    if (!properties.may_have(~kForwarded)) return properties.bytes();
    std::string_view rest = properties.bytes();
    std::string_view run;  // what is handed on, while it is one piece of the input
    bool copied = false;
    Property property;
    for (std::string_view before = rest; next_property(rest, property); before = rest) {
        if (!is_forwarded(property.id)) continue;
        const std::string_view piece = before.substr(0, before.size() - rest.size());
        if (run.empty() && !copied) {
            run = piece;
        } else if (!copied && run.data() + run.size() == piece.data()) {
            run = {run.data(), run.size() + piece.size()};
        } else {
            if (!copied) scratch.assign(run);
            copied = true;
            scratch.append(piece);
        }
    }
    return copied ? std::string_view(scratch) : run;
}

bool has_control_character(PropertyView properties) {
    std::string_view rest = properties.bytes();
    for (Property property; next_property(rest, property);) {
        if (type_of(property.id) == PropertyType::BinaryData) continue;
        if (has_control_character(property.text) || has_control_character(property.value)) {
            return true;
        }
    }
    return false;
}

void PropertyWriter::byte(PropertyId id, uint8_t value) {
    DASSERT(type_of(id) == PropertyType::Byte, "property is not a byte");
    append_u8(out_, static_cast<uint8_t>(id));
    append_u8(out_, value);
}

void PropertyWriter::two_byte(PropertyId id, uint16_t value) {
    DASSERT(type_of(id) == PropertyType::TwoByteInteger, "property is not a two byte integer");
    append_u8(out_, static_cast<uint8_t>(id));
    append_u16(out_, value);
}

void PropertyWriter::four_byte(PropertyId id, uint32_t value) {
    DASSERT(type_of(id) == PropertyType::FourByteInteger, "property is not a four byte integer");
    append_u8(out_, static_cast<uint8_t>(id));
    append_u32(out_, value);
}

void PropertyWriter::variable(PropertyId id, uint32_t value) {
    DASSERT(type_of(id) == PropertyType::VariableByteInteger, "property is not of variable length");
    append_u8(out_, static_cast<uint8_t>(id));
    append_variable(out_, value);
}

void PropertyWriter::text(PropertyId id, std::string_view value) {
    DASSERT(type_of(id) == PropertyType::Utf8String || type_of(id) == PropertyType::BinaryData,
            "property is neither string nor binary");
    ASSERT(value.size() <= UINT16_MAX, "a string has at most 65,535 bytes");
    append_u8(out_, static_cast<uint8_t>(id));
    append_text(out_, value);
}

void PropertyWriter::user(std::string_view name, std::string_view value) {
    ASSERT(name.size() <= UINT16_MAX && value.size() <= UINT16_MAX,
           "a string has at most 65,535 bytes");
    append_u8(out_, static_cast<uint8_t>(PropertyId::UserProperty));
    append_text(out_, name);
    append_text(out_, value);
}

}  // namespace quorate::mqtt
