#include <cstdint>
#include <string>

#include "proto/mqtt/properties.h"
#include "proto/mqtt/utf8.h"
#include "tests/unit/catch.h"

namespace quorate::mqtt {
namespace {

std::string utf8_of_code_point(uint32_t code) {
    const auto byte = [](uint32_t value) { return static_cast<char>(value); };
    const auto tail = [&](unsigned shift) { return byte(0x80U | ((code >> shift) & 0x3FU)); };
    if (code < 0x80) return {byte(code)};
    if (code < 0x800) return {byte(0xC0U | (code >> 6U)), tail(0)};
    if (code < 0x10000) return {byte(0xE0U | (code >> 12U)), tail(6), tail(0)};
    return {byte(0xF0U | (code >> 18U)), tail(12), tail(6), tail(0)};
}

}  // namespace

TEST_CASE("exactly the 65 control characters and the 66 non-characters are found") {
    uint32_t found = 0;
    for (uint32_t code = 0; code <= 0x10FFFF; ++code) {
        if (code >= 0xD800 && code <= 0xDFFF) continue;
        const bool listed = code <= 0x1F || (code >= 0x7F && code <= 0x9F) ||
                            (code >= 0xFDD0 && code <= 0xFDEF) || code % 0x10000 >= 0xFFFE;
        if (has_control_character(utf8_of_code_point(code)) != listed) FAIL(code);
        found += listed ? 1 : 0;
    }
    CHECK(found == 65 + 66);
}

TEST_CASE("a control character is found at every place of a text") {
    for (const std::string filler : {" ", "~", "\xC3\xA4"}) {
        for (std::size_t before = 0; before < 18; ++before) {
            std::string text;
            for (std::size_t i = 0; i < before; ++i)
                text += filler;
            CHECK_FALSE(has_control_character(text));
            for (const uint32_t code : {0x01U, 0x1FU, 0x7FU, 0x85U, 0xFFFFU}) {
                CHECK(has_control_character(text + utf8_of_code_point(code)));
                CHECK(has_control_character(text + utf8_of_code_point(code) + text));
            }
        }
    }
}

TEST_CASE("binary properties may hold control characters, text properties are searched") {
    std::string block;
    PropertyWriter writer(block);
    writer.text(PropertyId::CorrelationData, "\x01\xFF");
    writer.user("name", "value");
    CHECK_FALSE(has_control_character(PropertyView(block)));
    writer.user("name", "two\nlines");
    CHECK(has_control_character(PropertyView(block)));
}

}  // namespace quorate::mqtt
