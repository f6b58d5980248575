// The tagged encoding of an APDU's parameters.
//
// Pure. Views point into the input. Spec: ASHRAE 135 §20.2.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/bacnet/names.h"

namespace quorate::broker::connector::bacnet {

// The numbers of application tags.
enum class DataType : uint8_t {
    Null,
    Boolean,
    Unsigned,
    Signed,
    Real,
    Double,
    OctetString,
    CharacterString,
    BitString,
    Enumerated,
    Date,
    Time,
    ObjectIdentifier,
};

struct Tag {
    enum class Kind : uint8_t { Application, Context, Opening, Closing };

    Kind kind = Kind::Application;
    uint8_t number = 0;
    std::string_view content{};  // of a boolean: one byte, although its header holds the value

    [[nodiscard]] bool is(DataType type) const {
        return kind == Kind::Application && number == static_cast<uint8_t>(type);
    }
};

// A call that returns nothing consumes nothing.
class TagReader {
  public:
    explicit TagReader(std::string_view bytes) : rest_(bytes) {}

    [[nodiscard]] bool at_end() const { return rest_.empty(); }
    [[nodiscard]] std::optional<Tag> next();
    [[nodiscard]] std::optional<uint32_t> number(DataType type);
    [[nodiscard]] std::optional<uint32_t> context_number(uint8_t number);
    // What stands between the opening and the closing tag.
    [[nodiscard]] std::optional<std::string_view> enclosed(uint8_t number);

  private:
    [[nodiscard]] std::optional<uint32_t> number_of(Tag::Kind kind, uint8_t number);

    std::string_view rest_;
};

// Requires: at most 8 bytes.
[[nodiscard]] uint64_t from_big_endian(std::string_view bytes);
[[nodiscard]] std::string to_big_endian(uint64_t number, std::size_t size);
// As few as it takes.
[[nodiscard]] std::string unsigned_bytes(uint64_t number);
[[nodiscard]] std::string object_bytes(ObjectId object);
[[nodiscard]] ObjectId object_of(uint32_t packed);

// Requires: tag numbers below 15, and less than 64 KiB of content.
[[nodiscard]] std::string application_tag(DataType type, std::string_view content);
[[nodiscard]] std::string context_tag(uint8_t number, std::string_view content);
[[nodiscard]] std::string enclose(uint8_t number, std::string_view tags);

}  // namespace quorate::broker::connector::bacnet
