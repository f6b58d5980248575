#include "broker/connector/bacnet/values.h"

#include <bit>
#include <cmath>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "proto/base/base64.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::bacnet {
namespace {

Error bad_value(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

// Beyond Unicode, the result is not valid UTF-8.
void append_code_point(std::string& out, uint64_t code) {
    const unsigned more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    const uint64_t lead = more == 0 ? 0 : 0xff80U >> more;
    out += code > 0x10ffff ? '\xff' : static_cast<char>(lead | code >> (6 * more));
    for (unsigned left = more; left > 0; --left)
        out += static_cast<char>(0x80U | (code >> (6 * (left - 1)) & 0x3fU));
}

Result<PointValue> decode_text(std::string_view content) {
    const auto character_set = static_cast<uint8_t>(content[0]);
    content.remove_prefix(1);
    std::string text;
    if (character_set == 0) {
        text = content;
    } else if (character_set >= 3 && character_set <= 5) {
        const std::size_t width = std::size_t{1} << (5U - character_set);  // UCS-4, UCS-2, Latin-1
        if (content.size() % width != 0) return bad_value("the string ends within a character");
        for (; !content.empty(); content.remove_prefix(width))
            append_code_point(text, from_big_endian(content.substr(0, width)));
    } else {
        return bad_value(fmt::format("character set {} is not supported", character_set));
    }
    if (!mqtt::valid_utf8_payload(text))
        return bad_value("the string is not valid in its character set");
    return PointValue(std::move(text));
}

std::optional<std::vector<bool>> decode_bits(std::string_view content) {
    if (content.empty()) return std::nullopt;
    const std::size_t unused = static_cast<uint8_t>(content[0]);
    content.remove_prefix(1);
    if (unused > 7 || unused > 8 * content.size()) return std::nullopt;
    std::vector<bool> bits(8 * content.size() - unused);
    for (std::size_t i = 0; i < bits.size(); ++i)
        bits[i] = (static_cast<uint8_t>(content[i / 8]) & 0x80U >> i % 8) != 0;
    return bits;
}

// A field of a date or a time. 255 means any.
std::string calendar_field(char byte, unsigned base = 0) {
    const unsigned number = static_cast<uint8_t>(byte);
    return number == 255 ? std::string("*") : fmt::format("{:02}", base + number);
}

Result<PointValue> finite_value(double number) {
    if (!std::isfinite(number)) return bad_value("the value is NaN or infinite");
    return PointValue(number);
}

Result<PointValue> decode_primitive(const Tag& tag) {
    using enum DataType;
    if (tag.kind != Tag::Kind::Application) return bad_value("the value is a structure");
    if (tag.number > static_cast<uint8_t>(ObjectIdentifier))
        return bad_value(fmt::format("data type {} is not supported", tag.number));
    const std::string_view bytes = tag.content;
    const std::size_t size = bytes.size();
    const bool integral = size >= 1 && size <= 8;
    const uint64_t number = integral ? from_big_endian(bytes) : 0;
    const auto word = static_cast<uint32_t>(number);
    if (tag.is(Null) && size == 0) return gateway::null_value();
    if (tag.is(Boolean)) return PointValue(number != 0);
    if ((tag.is(Unsigned) || tag.is(Enumerated)) && integral) return PointValue(number);
    if (tag.is(Signed) && integral)
        return PointValue(static_cast<int64_t>(number << (64 - 8 * size)) >> (64 - 8 * size));
    if (tag.is(Real) && size == 4)
        return finite_value(gateway::through_decimal(std::bit_cast<float>(word)));
    if (tag.is(Double) && size == 8) return finite_value(std::bit_cast<double>(number));
    if (tag.is(OctetString)) return PointValue(encode_base64(bytes, Base64::Padded));
    if (tag.is(CharacterString) && size >= 1) return decode_text(bytes);
    if (const auto bits = tag.is(BitString) ? decode_bits(bytes) : std::nullopt) {
        std::string text;
        for (const bool bit : *bits)
            text.append(text.empty() ? "" : ",").append(bit ? "true" : "false");
        return PointValue(gateway::RawJson{fmt::format("[{}]", text)});
    }
    if (tag.is(Date) && size == 4) {
        return PointValue(fmt::format("{}-{}-{}", calendar_field(bytes[0], 1900),
                                      calendar_field(bytes[1]), calendar_field(bytes[2])));
    }
    if (tag.is(Time) && size == 4) {
        return PointValue(fmt::format("{}:{}:{}.{}", calendar_field(bytes[0]),
                                      calendar_field(bytes[1]), calendar_field(bytes[2]),
                                      calendar_field(bytes[3])));
    }
    if (tag.is(ObjectIdentifier) && size == 4) return PointValue(object_text(object_of(word)));
    return bad_value("the value has the wrong size for its type");
}

std::string signed_bytes(int64_t number) {
    const auto magnitude = static_cast<uint64_t>(number < 0 ? ~number : number);
    return to_big_endian(static_cast<uint64_t>(number), unsigned_bytes(magnitude << 1U).size());
}

bool is_multi_state(const Reference& reference) {
    using enum ObjectType;
    const ObjectType type = reference.object.type;
    return (type == MultiStateInput || type == MultiStateOutput || type == MultiStateValue) &&
           type_of(reference) == DataType::Unsigned;
}

// Without its tag.
Result<std::string> content_of(const Reference& reference, const WriteRule& rule,
                               const PointValue& value) {
    if (rule.type == DataType::Boolean || is_binary(reference)) {
        const Result<bool> set = gateway::boolean_of(value);
        if (!set.ok()) return set.error();
        return unsigned_bytes(*set ? 1 : 0);
    }
    if (rule.type == DataType::CharacterString) {
        const auto* text = std::get_if<std::string>(&value);
        if (text == nullptr) return bad_value("the value must be a string");
        return std::string(1, '\0').append(*text);
    }
    if (rule.type == DataType::Real) {
        const Result<float> real = gateway::float_of(value, rule.limits);
        if (!real.ok()) return real.error();
        return to_big_endian(std::bit_cast<uint32_t>(*real), 4);
    }
    if (rule.type == DataType::Double) {
        const Result<double> real = gateway::double_of(value, rule.limits);
        if (!real.ok()) return real.error();
        return to_big_endian(std::bit_cast<uint64_t>(*real), 8);
    }
    const bool is_signed = rule.type == DataType::Signed;
    const int lowest = is_signed ? INT32_MIN : is_multi_state(reference) ? 1 : 0;
    const uint32_t highest = is_signed ? uint32_t{INT32_MAX} : UINT32_MAX;
    const auto whole = gateway::integer_of(value, rule.limits, lowest, highest);
    if (!whole.ok()) return whole.error();
    return is_signed ? signed_bytes(static_cast<int64_t>(*whole))
                     : unsigned_bytes(static_cast<uint64_t>(*whole));
}

}  // namespace

std::optional<DataType> type_of(const Reference& reference) {
    if (reference.property == Property::OutOfService) return DataType::Boolean;
    if (reference.property != Property::PresentValue &&
        reference.property != Property::RelinquishDefault)
        return std::nullopt;
    switch (reference.object.type) {
        case ObjectType::AnalogInput:
        case ObjectType::AnalogOutput:
        case ObjectType::AnalogValue:
        case ObjectType::LightingOutput:
        case ObjectType::Loop:
        case ObjectType::PulseConverter:
            return DataType::Real;
        case ObjectType::BinaryInput:
        case ObjectType::BinaryOutput:
        case ObjectType::BinaryValue:
        case ObjectType::BinaryLightingOutput:
            return DataType::Enumerated;
        case ObjectType::MultiStateInput:
        case ObjectType::MultiStateOutput:
        case ObjectType::MultiStateValue:
        case ObjectType::Accumulator:
        case ObjectType::PositiveIntegerValue:
            return DataType::Unsigned;
        case ObjectType::CharacterStringValue:
            return DataType::CharacterString;
        case ObjectType::IntegerValue:
            return DataType::Signed;
        case ObjectType::LargeAnalogValue:
            return DataType::Double;
        case ObjectType::Device:
            break;
    }
    return std::nullopt;
}

bool is_binary(const Reference& reference) {
    return type_of(reference) == DataType::Enumerated &&
           reference.object.type != ObjectType::BinaryLightingOutput;
}

Result<PointValue> decode_value(const Reference& reference, const Encoded& encoded) {
    if (!encoded.ok()) return encoded.error();
    std::vector<PointValue> items;
    for (TagReader in(*encoded); !in.at_end();) {
        const std::optional<Tag> tag = in.next();
        if (!tag) return bad_value("the value is malformed");
        Result<PointValue> item = decode_primitive(*tag);
        if (!item.ok()) return item;
        items.push_back(std::move(item).value());
    }
    if (type_of(reference) &&
        (items.size() != 1 || std::holds_alternative<gateway::RawJson>(items[0])))
        return bad_value("the device gave null or a list instead of a value");
    if (is_binary(reference)) {
        const Result<bool> set = gateway::boolean_of(items[0]);
        if (!set.ok()) return bad_value("the value is neither active nor inactive");
        return PointValue(*set);
    }
    if (items.size() == 1) return std::move(items[0]);
    std::vector<std::string> texts;
    texts.reserve(items.size());
    for (const PointValue& item : items)
        texts.push_back(gateway::value_text(item));
    return PointValue(gateway::RawJson{fmt::format("[{}]", fmt::join(texts, ","))});
}

std::string decode_name(const Encoded& encoded) {
    constexpr char kLatin1 = 5;
    const std::optional<Tag> tag = encoded.ok() ? TagReader(*encoded).next() : std::nullopt;
    if (!tag || !tag->is(DataType::CharacterString) || tag->content.empty()) return {};
    std::string content(tag->content);
    // Some controllers declare UTF-8 and send ISO 8859-1. A guess is good enough for a name.
    if (content[0] == 0 && !mqtt::valid_utf8_payload(tag->content.substr(1))) content[0] = kLatin1;
    const Result<PointValue> text = decode_text(content);
    return text.ok() ? std::get<std::string>(*text) : std::string();
}

std::optional<uint32_t> decode_number(const Encoded& encoded, DataType type) {
    if (!encoded.ok()) return std::nullopt;
    TagReader in(*encoded);
    const std::optional<uint32_t> number = in.number(type);
    return in.at_end() ? number : std::nullopt;
}

std::optional<uint32_t> decode_instance(const Encoded& encoded) {
    const std::optional<uint32_t> packed = decode_number(encoded, DataType::ObjectIdentifier);
    if (!packed || object_of(*packed).type != ObjectType::Device) return std::nullopt;
    return object_of(*packed).instance;
}

void apply_status_flags(const Encoded& flags, Sample& sample) {
    if (!sample.value.ok()) return;
    if (!flags.ok()) {
        if (flags.error().code != ErrorCode::NotFound)
            sample.uncertain = "cannot read status-flags: " + flags.error().message;
        return;
    }
    const std::optional<Tag> tag = TagReader(*flags).next();
    const auto bits =
        tag && tag->is(DataType::BitString) ? decode_bits(tag->content) : std::nullopt;
    if (!bits || bits->size() < 4) {
        sample.uncertain = "status-flags is malformed";
        return;
    }
    sample.alarm = (*bits)[0];
    if ((*bits)[1]) {
        sample.value = bad_value("the object reports a fault");
    } else if ((*bits)[3]) {
        sample.uncertain = "the object is out of service";
    } else if ((*bits)[2]) {
        sample.uncertain = "the object is overridden";
    }
}

Encoded encode_value(const Reference& reference, const WriteRule& rule, const PointValue& value) {
    if (value == gateway::null_value()) {
        if (reference.property != Property::PresentValue)
            return bad_value("null releases a priority, which only present-value has");
        return application_tag(DataType::Null, "");
    }
    const Result<std::string> content = content_of(reference, rule, value);
    if (!content.ok()) return content.error();
    return application_tag(rule.type, *content);
}

}  // namespace quorate::broker::connector::bacnet
