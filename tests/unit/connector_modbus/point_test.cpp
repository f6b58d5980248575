#include "broker/connector/modbus/point.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector::modbus {
namespace {

using Words = std::vector<uint16_t>;

Point typed(Type type, double scale = 1, double offset = 0) {
    Point point;
    point.type = type;
    point.scale = scale;
    point.offset = offset;
    point.write = WriteRule{};
    return point;
}

std::string decoded(const Point& point, const Words& words) {
    const auto value = decode_value(point, words);
    return value.ok() ? value_text(*value) : "bad";
}

// Empty: refused.
Words encoded(const Point& point, const PointValue& value) {
    const auto words = encode_value(point, value);
    return words.ok() ? *words : Words();
}

TEST_CASE("every type converts both ways in both word orders") {
    struct Case {
        Type type;
        Words words;
        PointValue value;
        std::string text;
    };
    const std::vector<Case> cases{
        {Type::Bit, {1}, true, "true"},
        {Type::Uint16, {0xFFFF}, uint64_t{65535}, "65535"},
        {Type::Int16, {0x8000}, int64_t{-32768}, "-32768"},
        {Type::Uint32, {0x8001, 0x0002}, uint64_t{0x80010002}, "2147549186"},
        {Type::Int32, {0xFFFF, 0xFFFE}, int64_t{-2}, "-2"},
        {Type::Uint64, {0xFFFF, 0xFFFF, 0xFFFF, 0xFFFE}, UINT64_MAX - 1, "18446744073709551614"},
        {Type::Int64, {0x8000, 0, 0, 1}, INT64_MIN + 1, "-9223372036854775807"},
        {Type::Float32, {0x4148, 0}, 12.5, "12.5"},
        {Type::Float32, {0x3DCC, 0xCCCD}, 0.1, "0.1"},
        {Type::Float32, {0x7F7F, 0xFFFF}, 3.4028235e38, "3.4028235e+38"},
        {Type::Float64, {0xC009, 0x21FB, 0x5444, 0x2D18}, -3.141592653589793, "-3.141592653589793"},
    };
    for (const Case& each : cases) {
        CAPTURE(each.text);
        Point point = typed(each.type);
        CHECK(decoded(point, each.words) == each.text);
        CHECK(encoded(point, each.value) == each.words);
        point.low_word_first = true;
        const Words reversed(each.words.rbegin(), each.words.rend());
        CHECK(decoded(point, reversed) == each.text);
        CHECK(encoded(point, each.value) == reversed);
    }
}

TEST_CASE("NaN, infinity and an overflow by the scale have bad quality") {
    CHECK(decoded(typed(Type::Float32), {0x7FC0, 0}) == "bad");
    CHECK(decoded(typed(Type::Float64), {0xFFF0, 0, 0, 0}) == "bad");
    CHECK(decoded(typed(Type::Uint16, 1e308), {100}) == "bad");
}

TEST_CASE("scale and offset apply to readings and are undone for writes") {
    CHECK(decoded(typed(Type::Uint16, 0.1), {3}) == "0.3");
    CHECK(decoded(typed(Type::Int16, 0.1, -40), {0xFFFB}) == "-40.5");
    CHECK(encoded(typed(Type::Int16, 0.1, -40), -40.5) == Words{0xFFFB});
    CHECK(encoded(typed(Type::Uint16, 0.1), 0.26) == Words{3});
}

TEST_CASE("an offset that cancels most of a value leaves no binary noise") {
    CHECK(decoded(typed(Type::Uint16, 0.1, -40), {401}) == "0.1");
    CHECK(decoded(typed(Type::Uint16, 0.1, -40), {399}) == "-0.1");
    CHECK(decoded(typed(Type::Uint16, 0.01, -273.15), {29'316}) == "20.01");
    CHECK(decoded(typed(Type::Uint16, 0.1, -0.3), {3}) == value_text(0.0));
    Point point = typed(Type::Uint16, 0.1, -40);
    point.write->max = 0.1;
    CHECK(encoded(point, 0.1) == Words{401});
}

TEST_CASE("a value that does not fit its type is refused, not wrapped or truncated") {
    CHECK(encoded(typed(Type::Uint16), uint64_t{65536}).empty());
    CHECK(encoded(typed(Type::Uint16), int64_t{-1}).empty());
    CHECK(encoded(typed(Type::Uint16), 1.5).empty());
    CHECK(encoded(typed(Type::Uint16), 2.0) == Words{2});
    CHECK(encoded(typed(Type::Uint16), true).empty());
    CHECK(encoded(typed(Type::Uint16, 0.1), 6553.6).empty());
    CHECK(encoded(typed(Type::Int16), uint64_t{32768}).empty());
    CHECK(encoded(typed(Type::Int32), int64_t{INT32_MIN} - 1).empty());
    CHECK(encoded(typed(Type::Int64), uint64_t{1} << 63U).empty());
    CHECK(encoded(typed(Type::Uint64), 1e18).empty());
    CHECK(encoded(typed(Type::Float32), 1e39).empty());
    CHECK(encoded(typed(Type::Float64, 0.5), 1e308).empty());
    CHECK(encoded(typed(Type::Bit), uint64_t{2}).empty());
}

TEST_CASE("min and max hold before and after rounding") {
    Point point = typed(Type::Uint16, 0.1);
    point.write = WriteRule{{{}, 0.3, 10.06}};
    CHECK(encoded(point, 0.3) == Words{3});
    CHECK(encoded(point, 0.29).empty());
    CHECK(encoded(point, 10.04) == Words{100});
    CHECK(encoded(point, 10.06).empty());
}

TEST_CASE("the four byte orders of a 32-bit value convert both ways") {
    const std::vector<Words> orders{
        {0x0102, 0x0304}, {0x0304, 0x0102}, {0x0201, 0x0403}, {0x0403, 0x0201}};
    for (std::size_t i = 0; i < orders.size(); ++i) {
        Point point = typed(Type::Uint32);
        point.low_word_first = i % 2 == 1;
        point.low_byte_first = i >= 2;
        CHECK(decoded(point, orders[i]) == "16909060");
        CHECK(encoded(point, uint64_t{0x01020304}) == orders[i]);
    }
}

TEST_CASE("bits of a register count from the lowest, after the byte order") {
    Point flag = typed(Type::Bit);
    flag.first_bit = 15;
    flag.bits = 1;
    CHECK(decoded(flag, {0x8000}) == "true");
    CHECK(decoded(flag, {0x7FFF}) == "false");
    flag.low_byte_first = true;
    CHECK(decoded(flag, {0x0080}) == "true");
    CHECK(encoded(flag, true) == Words{0x0080});
    Point field = typed(Type::Uint16);
    field.first_bit = 4;
    field.bits = 3;
    CHECK(mask_of(field) == 0x0070);
    CHECK(decoded(field, {0xFFDF}) == "5");
    CHECK(encoded(field, uint64_t{7}) == Words{0x0070});
    CHECK(encoded(field, uint64_t{8}).empty());
}

TEST_CASE("a bit takes the booleans of the sinks, and a number takes no text") {
    CHECK(encoded(typed(Type::Bit), std::string("ON")) == Words{1});
    CHECK(encoded(typed(Type::Bit), std::string("no")) == Words{0});
    CHECK(encoded(typed(Type::Bit), std::string("open")).empty());
    CHECK(encoded(typed(Type::Uint16), std::string("0")).empty());
}

TEST_CASE("a string ends at a zero byte or its padding, and is never cut for a write") {
    Point point = typed(Type::String);
    point.registers = 2;
    CHECK(decoded(point, {0x4122, 0x4344}) == R"("A\"CD")");
    CHECK(decoded(point, {0x4100, 0xFFFF}) == R"("A")");
    CHECK(decoded(point, {0x2041, 0x2020}) == R"(" A")");
    CHECK(decoded(point, {0x2020, 0}) == R"("")");
    CHECK(decoded(point, {0x41FF, 0xFFFF}) == "bad");
    CHECK(encoded(point, std::string("ABC")) == Words{0x4142, 0x4300});
    CHECK(encoded(point, std::string("ABCDE")).empty());
    CHECK(encoded(point, std::string{'A', '\0', 'B'}).empty());
    CHECK(encoded(point, uint64_t{1}).empty());
    point.low_byte_first = true;
    CHECK(encoded(point, std::string("ABC")) == Words{0x4241, 0x0043});
    CHECK(decoded(point, {0x4241, 0x0043}) == R"("ABC")");
}

}  // namespace
}  // namespace quorate::broker::connector::modbus
