#include "broker/connector/bacnet/tags.h"

#include "proto/base/bytes.h"

namespace quorate::broker::connector::bacnet {
namespace {

// The low four bits of a tag's first byte.
constexpr unsigned kContextClass = 8;
constexpr unsigned kLongLength = 5;
constexpr unsigned kOpeningTag = 6;
constexpr unsigned kClosingTag = 7;

std::string tag_start(unsigned number, std::size_t low_bits) {
    return to_big_endian(number << 4U | low_bits, 1);
}

std::string primitive_tag(unsigned number, unsigned tag_class, std::string_view content) {
    const std::size_t size = content.size();
    if (size < kLongLength) return tag_start(number, tag_class | size).append(content);
    std::string out = tag_start(number, tag_class | kLongLength);
    if (size >= 254) out += '\xfe';
    return out.append(to_big_endian(size, size >= 254 ? 2 : 1)).append(content);
}

}  // namespace

std::optional<Tag> TagReader::next() {
    RecordReader in(rest_);
    const unsigned first = in.u8();
    const bool context = (first & kContextClass) != 0;
    uint64_t length = first & 7U;
    Tag tag{context ? Tag::Kind::Context : Tag::Kind::Application,
            static_cast<uint8_t>(first >> 4U)};
    if (tag.number == 15) tag.number = in.u8();
    if (length >= kOpeningTag) {
        if (!context) return std::nullopt;
        tag.kind = length == kOpeningTag ? Tag::Kind::Opening : Tag::Kind::Closing;
    } else if (tag.is(DataType::Boolean)) {
        if (length > 1) return std::nullopt;
        tag.content = std::string_view("\0\1", 2).substr(length, 1);
    } else {
        if (length == kLongLength) length = in.u8();
        if (length >= 254) length = from_big_endian(in.raw(length == 254 ? 2 : 4));
        tag.content = in.raw(length);
    }
    if (in.failed()) return std::nullopt;
    rest_ = in.rest();
    return tag;
}

std::optional<uint32_t> TagReader::number_of(Tag::Kind kind, uint8_t number) {
    TagReader ahead = *this;
    const std::optional<Tag> tag = ahead.next();
    if (!tag || tag->kind != kind || tag->number != number || tag->content.empty() ||
        tag->content.size() > 4)
        return std::nullopt;
    *this = ahead;
    return static_cast<uint32_t>(from_big_endian(tag->content));
}

std::optional<uint32_t> TagReader::number(DataType type) {
    return number_of(Tag::Kind::Application, static_cast<uint8_t>(type));
}

std::optional<uint32_t> TagReader::context_number(uint8_t number) {
    return number_of(Tag::Kind::Context, number);
}

std::optional<std::string_view> TagReader::enclosed(uint8_t number) {
    TagReader ahead = *this;
    std::optional<Tag> tag = ahead.next();
    if (!tag || tag->kind != Tag::Kind::Opening || tag->number != number) return std::nullopt;
    const std::string_view inside = ahead.rest_;
    std::size_t size = 0;
    for (std::size_t depth = 1; depth > 0;) {
        size = inside.size() - ahead.rest_.size();
        tag = ahead.next();
        if (!tag) return std::nullopt;
        if (tag->kind == Tag::Kind::Opening) ++depth;
        if (tag->kind == Tag::Kind::Closing) --depth;
    }
    if (tag->number != number) return std::nullopt;
    *this = ahead;
    return inside.substr(0, size);
}

uint64_t from_big_endian(std::string_view bytes) {
    uint64_t number = 0;
    for (const char byte : bytes)
        number = number << 8U | static_cast<uint8_t>(byte);
    return number;
}

std::string to_big_endian(uint64_t number, std::size_t size) {
    std::string out(size, '\0');
    for (; size > 0; number >>= 8U)
        out[--size] = static_cast<char>(number);
    return out;
}

std::string unsigned_bytes(uint64_t number) {
    std::size_t size = 1;
    while (size < 8 && number >> (8 * size) != 0)
        ++size;
    return to_big_endian(number, size);
}

std::string object_bytes(ObjectId object) {
    return to_big_endian(static_cast<uint64_t>(object.type) << 22U | object.instance, 4);
}

ObjectId object_of(uint32_t packed) {
    return {static_cast<ObjectType>(packed >> 22U), packed & kAnyInstance};
}

std::string application_tag(DataType type, std::string_view content) {
    const auto number = static_cast<unsigned>(type);
    if (type == DataType::Boolean) return tag_start(number, from_big_endian(content));
    return primitive_tag(number, 0, content);
}

std::string context_tag(uint8_t number, std::string_view content) {
    return primitive_tag(number, kContextClass, content);
}

std::string enclose(uint8_t number, std::string_view tags) {
    return tag_start(number, kContextClass | kOpeningTag)
        .append(tags)
        .append(tag_start(number, kContextClass | kClosingTag));
}

}  // namespace quorate::broker::connector::bacnet
