#include "broker/console/reply_json.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <utility>
#include <vector>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>

#include <fmt/format.h>

#include "proto/base/base64.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::console {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::io::CodedInputStream;

constexpr int kReplyDepthMax = 32;

// Spec: protobuf's encoding guide.
enum class WireType : uint8_t { Varint = 0, Fixed64 = 1, Delimited = 2 };

struct WireValue {
    int field = 0;
    WireType type = WireType::Varint;
    uint64_t number = 0;
    std::string_view bytes{};
};

CodedInputStream wire_stream(std::string_view bytes) {
    return CodedInputStream(reinterpret_cast<const uint8_t*>(bytes.data()),
                            static_cast<int>(bytes.size()));
}

// `in` reads `all`.
bool read_wire_value(CodedInputStream& in, std::string_view all, WireValue& value) {
    if (value.type == WireType::Fixed64) return in.ReadLittleEndian64(&value.number);
    if (!in.ReadVarint64(&value.number)) return false;
    if (value.type != WireType::Delimited) return value.type == WireType::Varint;
    value.bytes = all.substr(static_cast<std::size_t>(in.CurrentPosition()), value.number);
    return value.bytes.size() == value.number && in.Skip(static_cast<int>(value.number));
}

WireType wire_type_of(const FieldDescriptor& field) {
    if (field.type() == FieldDescriptor::TYPE_DOUBLE ||
        field.type() == FieldDescriptor::TYPE_FIXED64)
        return WireType::Fixed64;
    const bool delimited = field.cpp_type() == FieldDescriptor::CPPTYPE_STRING ||
                           field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
    return delimited ? WireType::Delimited : WireType::Varint;
}

class ReplyPrinter {
  public:
    explicit ReplyPrinter(std::string& out) : out_(out) {}

    bool message(const Descriptor& type, std::string_view bytes) {
        const std::size_t begin = values_.size();
        if (++depth_ > kReplyDepthMax || !read_values(bytes)) return false;
        out_ += '{';
        for (int at = 0; at < type.field_count(); ++at) {
            if (!member(*type.field(at), begin)) return false;
        }
        close('}');
        values_.resize(begin);
        --depth_;
        return true;
    }

  private:
    bool read_values(std::string_view bytes) {
        for (CodedInputStream in = wire_stream(bytes);
             std::cmp_less(in.CurrentPosition(), bytes.size());) {
            const uint32_t tag = in.ReadTag();
            WireValue& value = values_.emplace_back(
                WireValue{static_cast<int>(tag >> 3U), static_cast<WireType>(tag & 7U)});
            if (value.field == 0 || !read_wire_value(in, bytes, value)) return false;
        }
        return true;
    }

    // The last value of the field from `begin` on, or its default, whose `field` is 0.
    [[nodiscard]] WireValue last_value(const FieldDescriptor& field, std::size_t begin) const {
        for (std::size_t at = values_.size(); at > begin; --at) {
            if (values_[at - 1].field == field.number()) return values_[at - 1];
        }
        return {0, wire_type_of(field)};
    }

    bool member(const FieldDescriptor& field, std::size_t begin) {
        const WireValue last = last_value(field, begin);
        if (last.field == 0 && field.has_presence()) return true;
        out_ += '"';
        out_ += field.name();
        out_ += "\":";
        if (!field.is_repeated()) return element(field, last);
        out_ += field.is_map() ? '{' : '[';
        for (std::size_t at = begin; at < values_.size(); ++at) {
            // A copy, since the values of a nested message may move the vector.
            const WireValue each = values_[at];
            if (each.field == field.number() && !elements(field, each)) return false;
        }
        close(field.is_map() ? '}' : ']');
        out_ += ',';
        return true;
    }

    bool elements(const FieldDescriptor& field, const WireValue& value) {
        if (field.is_map()) return map_entry(*field.message_type(), value.bytes);
        if (value.type == wire_type_of(field)) return element(field, value);
        for (CodedInputStream packed = wire_stream(value.bytes);
             std::cmp_less(packed.CurrentPosition(), value.bytes.size());) {
            WireValue each{value.field, wire_type_of(field)};
            if (!read_wire_value(packed, value.bytes, each) || !element(field, each)) return false;
        }
        return value.type == WireType::Delimited;
    }

    bool map_entry(const Descriptor& entry, std::string_view bytes) {
        const std::size_t begin = values_.size();
        if (entry.map_key()->type() != FieldDescriptor::TYPE_STRING || !read_values(bytes))
            return false;
        const WireValue value = last_value(*entry.map_value(), begin);
        text(last_value(*entry.map_key(), begin).bytes);
        values_.resize(begin);
        out_ += ':';
        return element(*entry.map_value(), value);
    }

    // With a comma behind it.
    bool element(const FieldDescriptor& field, const WireValue& value) {
        if (value.type != wire_type_of(field)) return false;
        switch (field.type()) {
            case FieldDescriptor::TYPE_MESSAGE:
                if (!message(*field.message_type(), value.bytes)) return false;
                break;
            case FieldDescriptor::TYPE_STRING:
                text(value.bytes);
                break;
            case FieldDescriptor::TYPE_BYTES:
                out_ += '"' + encode_base64(value.bytes, Base64::Padded) + '"';
                break;
            case FieldDescriptor::TYPE_BOOL:
                out_ += value.number != 0 ? "true" : "false";
                break;
            case FieldDescriptor::TYPE_UINT32:
                number(static_cast<uint32_t>(value.number));
                break;
            case FieldDescriptor::TYPE_UINT64:
            case FieldDescriptor::TYPE_FIXED64:
                out_ += '"';
                number(value.number);
                out_ += '"';
                break;
            case FieldDescriptor::TYPE_DOUBLE:
                real(std::bit_cast<double>(value.number));
                break;
            default:
                return false;
        }
        out_ += ',';
        return true;
    }

    void number(uint64_t value) {
        std::array<char, 20> digits{};
        out_.append(digits.data(),
                    std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr);
    }

    void real(double value) {
        if (std::isnan(value)) {
            out_ += "\"NaN\"";
        } else if (std::isinf(value)) {
            out_ += value > 0 ? "\"Infinity\"" : "\"-Infinity\"";
        } else {
            out_ += fmt::to_string(value);
        }
    }

    void text(std::string_view value) {
        const auto plain = [](char c) {
            return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '<' && c != '>';
        };
        out_ += '"';
        if (std::ranges::all_of(value, plain)) {
            out_ += value;
        } else {
            escaped(value);
        }
        out_ += '"';
    }

    // What clients choose must be able neither to steer a terminal nor to pass for HTML.
    void escaped(std::string_view value) {
        constexpr std::string_view kShort = "\"\\\b\f\n\r\t";
        constexpr std::string_view kLetters = "\"\\bfnrt";
        while (!value.empty()) {
            const auto [point, size] = first_code_point(value);
            if (const std::size_t at = kShort.find(value.front()); at != std::string_view::npos) {
                out_ += '\\';
                out_ += kLetters[at];
            } else if (is_invisible(point) || point == '<' || point == '>') {
                out_ += fmt::format("\\u{:04x}", point);
            } else {
                out_ += point == kReplacement ? "\xEF\xBF\xBD" : value.substr(0, size);
            }
            value.remove_prefix(size);
        }
    }

    static constexpr uint32_t kReplacement = 0xFFFD;

    // And its size. A byte that begins no valid one counts as kReplacement.
    static std::pair<uint32_t, std::size_t> first_code_point(std::string_view value) {
        const auto first = static_cast<uint8_t>(value.front());
        const auto size = static_cast<std::size_t>(std::countl_one(first));
        if (size == 0) return {first, 1};
        if (size > value.size() || !mqtt::valid_utf8(value.substr(0, size)))
            return {kReplacement, 1};
        uint32_t point = first & (0x7FU >> size);
        for (const char next : value.substr(1, size - 1))
            point = point << 6U | (static_cast<uint8_t>(next) & 0x3FU);
        return {point, size};
    }

    // Controls, line separators, and marks of width or direction.
    static bool is_invisible(uint32_t point) {
        return point < ' ' || (point >= 0x7F && point <= 0x9F) || point == 0xAD ||
               (point >= 0x200B && point <= 0x200F) || (point >= 0x2028 && point <= 0x202E) ||
               (point >= 0x2060 && point <= 0x206F) || point == 0xFEFF;
    }

    void close(char bracket) {
        if (out_.back() == ',') out_.pop_back();
        out_ += bracket;
    }

    std::string& out_;
    std::vector<WireValue> values_;  // of the open messages, the innermost last
    int depth_ = 0;
};

}  // namespace

std::optional<std::string> message_json(const Descriptor& type, std::string_view bytes) {
    std::string json;
    if (!ReplyPrinter(json).message(type, bytes)) return std::nullopt;
    return json;
}

}  // namespace quorate::broker::console
