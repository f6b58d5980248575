#include "broker/connector/modbus/point.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <limits>

#include <fmt/format.h>

#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::modbus {
namespace {

using gateway::through_decimal;
using gateway::Wide;
using gateway::widen;

// From the wire, or to it.
uint16_t ordered(const Point& point, uint16_t word) {
    return point.low_byte_first ? std::rotl(word, 8) : word;
}

bool is_scaled(const Point& point) {
    return point.scale != 1 || point.offset != 0;
}

// Keeps 15 digits of the larger term. The noise lies below those, also where the terms cancel:
// 401 * 0.1 - 40 is 0.10000000000000142.
double scaled_value(const Point& point, double raw) {
    const double product = raw * point.scale;
    const double sum = product + point.offset;
    if (sum == 0 || !std::isfinite(sum)) return sum;
    const auto exponent = [](double number) {
        return static_cast<int>(std::floor(std::log10(std::fabs(number))));
    };
    const double larger = std::max({std::fabs(product), std::fabs(point.offset), std::fabs(sum)});
    const int digits = std::numeric_limits<double>::digits10 - (exponent(larger) - exponent(sum));
    return digits < 1 ? 0.0 : through_decimal(sum, std::chars_format::general, digits);
}

PointValue raw_value(Type type, uint64_t bits) {
    switch (type) {
        case Type::Bit:
            return bits != 0;
        case Type::Int16:
            return int64_t{static_cast<int16_t>(bits)};
        case Type::Int32:
            return int64_t{static_cast<int32_t>(bits)};
        case Type::Int64:
            return static_cast<int64_t>(bits);
        case Type::Float32:
            return through_decimal(std::bit_cast<float>(static_cast<uint32_t>(bits)));
        case Type::Float64:
            return std::bit_cast<double>(bits);
        default:
            return bits;
    }
}

Error unfit(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

// Nothing when `raw` is outside the range of the type.
std::optional<uint64_t> raw_bits(Type type, Wide raw) {
    if (type == Type::Float32) {
        // Up to half a step above the largest float rounds to it, as its decimal form needs.
        if (std::fabs(raw) >= 0x1.ffffffp127L) return std::nullopt;
        return std::bit_cast<uint32_t>(static_cast<float>(raw));
    }
    if (type == Type::Float64) {
        if (std::fabs(raw) > std::numeric_limits<double>::max()) return std::nullopt;
        return std::bit_cast<uint64_t>(static_cast<double>(raw));
    }
    const bool is_signed = type == Type::Int16 || type == Type::Int32 || type == Type::Int64;
    const Wide end = std::ldexp(Wide{1}, 16 * width_of(type) - (is_signed ? 1 : 0));
    const Wide whole = std::round(raw);
    if (whole >= end || whole < (is_signed ? -end : 0)) return std::nullopt;
    return is_signed ? static_cast<uint64_t>(static_cast<int64_t>(whole))
                     : static_cast<uint64_t>(whole);
}

Result<PointValue> decode_string(const Point& point, std::span<const uint16_t> words) {
    std::string text;
    for (const uint16_t word : words) {
        text += static_cast<char>(ordered(point, word) >> 8U);
        text += static_cast<char>(ordered(point, word));
    }
    text.resize(std::min(text.size(), text.find('\0')));
    text.resize(text.find_last_not_of(' ') + 1);
    if (!mqtt::valid_utf8(text)) return unfit("the string is not ASCII or UTF-8");
    return PointValue(std::move(text));
}

Result<std::vector<uint16_t>> encode_string(const Point& point, const PointValue& value) {
    const std::string* text = std::get_if<std::string>(&value);
    if (text == nullptr) return unfit("the value must be a JSON string");
    if (!mqtt::valid_utf8(*text)) return unfit("the string must not contain U+0000");
    std::vector<uint16_t> words(point.registers);
    if (text->size() > 2 * words.size())
        return unfit(fmt::format("the string is longer than {} bytes", 2 * words.size()));
    for (std::size_t i = 0; i < text->size(); ++i) {
        const auto byte = static_cast<uint8_t>((*text)[i]);
        words[i / 2] |= ordered(point, static_cast<uint16_t>(i % 2 == 0 ? byte << 8U : byte));
    }
    return words;
}

Result<std::vector<uint16_t>> encode_bit(const Point& point, const PointValue& value) {
    const Result<bool> set = gateway::boolean_of(value);
    if (!set.ok()) return set.error();
    const uint16_t one = point.bits > 0 ? mask_of(point) : uint16_t{1};
    return std::vector<uint16_t>(1, *set ? one : uint16_t{0});
}

}  // namespace

const char* key_of(Table table) {
    constexpr std::array kKeys{"holding", "input", "coil", "discrete"};
    return kKeys[static_cast<std::size_t>(table)];
}

bool holds_bits(Table table) {
    return table == Table::Coil || table == Table::Discrete;
}

uint16_t width_of(Type type) {
    if (type == Type::Uint64 || type == Type::Int64 || type == Type::Float64) return 4;
    if (type == Type::Uint32 || type == Type::Int32 || type == Type::Float32) return 2;
    return 1;
}

uint16_t width_of(const Point& point) {
    return point.type == Type::String ? point.registers : width_of(point.type);
}

uint16_t mask_of(const Point& point) {
    return ordered(point, static_cast<uint16_t>(((1U << point.bits) - 1) << point.first_bit));
}

Result<PointValue> decode_value(const Point& point, std::span<const uint16_t> words) {
    if (point.type == Type::String) return decode_string(point, words);
    uint64_t bits = 0;
    for (std::size_t i = 0; i < words.size(); ++i)
        bits = bits << 16U | ordered(point, words[point.low_word_first ? words.size() - 1 - i : i]);
    if (point.bits > 0) bits = bits >> point.first_bit & ((1U << point.bits) - 1);
    PointValue value = raw_value(point.type, bits);
    if (is_scaled(point)) value = scaled_value(point, static_cast<double>(widen(value)));
    if (!std::isfinite(widen(value))) return unfit("the value is not a finite number");
    return value;
}

Result<std::vector<uint16_t>> encode_value(const Point& point, const PointValue& value) {
    if (point.type == Type::String) return encode_string(point, value);
    if (point.type == Type::Bit) return encode_bit(point, value);
    const bool whole =
        point.type != Type::Float32 && point.type != Type::Float64 && !is_scaled(point);
    if (Status status = gateway::check_number(value, whole); !status.ok()) return status.error();
    if (Status status = check_limits(*point.write, value); !status.ok()) return status.error();
    const std::optional<uint64_t> bits =
        raw_bits(point.type, (widen(value) - point.offset) / point.scale);
    if (!bits || (point.bits > 0 && *bits >> point.bits != 0))
        return unfit(value_text(value) + " is outside the range of the point's type");
    std::vector<uint16_t> words(width_of(point.type));
    for (std::size_t i = 0; i < words.size(); ++i) {
        words[point.low_word_first ? i : words.size() - 1 - i] =
            ordered(point, static_cast<uint16_t>(*bits << point.first_bit >> (16 * i)));
    }
    const Result<PointValue> rounded = decode_value(point, words);
    if (!rounded.ok()) return rounded.error();
    if (Status status = check_limits(*point.write, *rounded); !status.ok())
        return unfit("after rounding, " + status.error().message);
    return words;
}

}  // namespace quorate::broker::connector::modbus
