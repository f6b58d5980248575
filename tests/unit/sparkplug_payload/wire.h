// Sparkplug payloads, written field by field so that the tests do not share the product's schema.
#pragma once

#include <cstdint>
#include <string>

namespace quorate::sparkplug::wire {

inline std::string varint(uint64_t value) {
    std::string out;
    for (; value >= 0x80; value >>= 7U)
        out.push_back(static_cast<char>(value | 0x80U));
    return out + static_cast<char>(value);
}

inline std::string number(uint64_t field, uint64_t value) {
    return varint(field << 3U) + varint(value);
}

inline std::string bytes(uint64_t field, const std::string& value) {
    return varint(field << 3U | 2U) + varint(value.size()) + value;
}

// A metric of a payload or of a template, and its fields.
inline std::string metric(const std::string& fields) {
    return bytes(2, fields);
}
inline std::string named(const std::string& name) {
    return bytes(1, name);
}
inline std::string aliased(uint64_t alias) {
    return number(2, alias);
}
inline std::string typed(uint64_t datatype) {
    return number(4, datatype);
}
inline std::string integer(uint64_t value) {
    return number(10, value);
}
inline std::string members(const std::string& metrics) {
    return bytes(18, metrics);
}

}  // namespace quorate::sparkplug::wire
