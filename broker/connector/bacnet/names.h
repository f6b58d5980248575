// Objects and properties, and the names of BACnet's enumerations.
//
// Pure. Spec: ASHRAE 135 §21.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::broker::connector::bacnet {

// Those that the code refers to. Any number up to 1023 is a type.
enum class ObjectType : uint16_t {
    AnalogInput = 0,
    AnalogOutput = 1,
    AnalogValue = 2,
    BinaryInput = 3,
    BinaryOutput = 4,
    BinaryValue = 5,
    Device = 8,
    Loop = 12,
    MultiStateInput = 13,
    MultiStateOutput = 14,
    MultiStateValue = 19,
    Accumulator = 23,
    PulseConverter = 24,
    CharacterStringValue = 40,
    IntegerValue = 45,
    LargeAnalogValue = 46,
    PositiveIntegerValue = 48,
    LightingOutput = 54,
    BinaryLightingOutput = 55,
};

// Any number up to 4194303 is a property.
enum class Property : uint32_t {
    All = 8,
    MaxApduLengthAccepted = 62,
    ObjectIdentifier = 75,
    ObjectList = 76,
    ObjectName = 77,
    Optional = 80,
    OutOfService = 81,
    PresentValue = 85,
    RelinquishDefault = 104,
    Required = 105,
    StatusFlags = 111,
    Units = 117,
};

// A device takes it for its own instance.
inline constexpr uint32_t kAnyInstance = 4'194'303;

struct ObjectId {
    ObjectType type = ObjectType::Device;
    uint32_t instance = kAnyInstance;

    bool operator==(const ObjectId&) const = default;
};

struct Reference {
    ObjectId object;
    Property property = Property::PresentValue;
    std::optional<uint32_t> index{};  // of an array

    bool operator==(const Reference&) const = default;
};

// TYPE:INSTANCE, where TYPE is a name or a number.
[[nodiscard]] std::optional<ObjectId> parse_object(std::string_view text);
[[nodiscard]] std::optional<Property> parse_property(std::string_view text);

// Each gives the number if it has no name.
[[nodiscard]] std::string type_name(ObjectType type);
[[nodiscard]] std::string object_text(ObjectId object);
[[nodiscard]] std::string unit_name(uint64_t unit);
[[nodiscard]] std::string error_text(uint32_t error_class, uint32_t code);
[[nodiscard]] std::string reject_name(uint32_t reason);
[[nodiscard]] std::string abort_name(uint32_t reason);
[[nodiscard]] std::string router_reject_name(uint32_t reason);

}  // namespace quorate::broker::connector::bacnet
