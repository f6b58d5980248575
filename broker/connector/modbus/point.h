// A named value of a device, and its conversion from and to registers.
//
// Pure. Errors: InvalidArgument with a cause for operators.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/connector/gateway/point_value.h"

namespace quorate::broker::connector::modbus {

using gateway::Milliseconds;
using gateway::PointValue;
using gateway::value_text;

inline constexpr std::size_t kUnits = 256;
inline constexpr uint16_t kReadRegistersMax = 125;
inline constexpr uint16_t kWriteRegistersMax = 123;

enum class Table : uint8_t { Holding, Input, Coil, Discrete };
enum class Type : uint8_t {
    Uint16,
    Int16,
    Uint32,
    Int32,
    Uint64,
    Int64,
    Float32,
    Float64,
    Bit,
    String
};
enum class WriteFunction : uint8_t {
    Coil = 5,
    Register = 6,
    Coils = 15,
    Registers = 16,
    Mask = 22
};

struct WriteRule : gateway::WriteLimits {
    WriteFunction function = WriteFunction::Register;
};

struct Point {
    std::string name;
    Table table = Table::Holding;
    uint16_t address = 0;  // as on the wire, from 0
    Type type = Type::Uint16;
    bool low_word_first = false;
    double scale = 1;  // value = raw * scale + offset
    double offset = 0;
    double deadband = 0;
    std::optional<WriteRule> write{};  // none: read-only
    uint8_t unit = 1;
    bool low_byte_first = false;  // within each register
    uint8_t first_bit = 0;        // the lowest of `bits`
    uint8_t bits = 0;             // of one register; 0: it has whole ones
    uint16_t registers = 0;       // of a string
};

// The key of a table in a definition.
[[nodiscard]] const char* key_of(Table table);
[[nodiscard]] bool holds_bits(Table table);
// How many registers or bits it takes.
[[nodiscard]] uint16_t width_of(Type type);
[[nodiscard]] uint16_t width_of(const Point& point);
// Its bits in its register as that is on the wire. Requires: point.bits > 0.
[[nodiscard]] uint16_t mask_of(const Point& point);

// A scale or an offset makes an integer a double.
// Requires: width_of(point) words. Fails for NaN, infinity and text that is not UTF-8.
[[nodiscard]] Result<PointValue> decode_value(const Point& point, std::span<const uint16_t> words);
// Rounds to the nearest step of a scaled integer. Fails for a value that does not fit the type or
// the limits of the point, before or after rounding. Bits outside mask_of() are 0.
// Requires: point.write.
[[nodiscard]] Result<std::vector<uint16_t>> encode_value(const Point& point,
                                                         const PointValue& value);

}  // namespace quorate::broker::connector::modbus
