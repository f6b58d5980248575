#include "cluster/field_list.h"

#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"

namespace quorate::cluster {
namespace {

enum class ListedColour : uint8_t { Red, Blue };

struct Listed {
    uint8_t small = 0;
    bool flag = false;
    std::optional<uint16_t> announced;
    std::vector<uint8_t> items;
    uint8_t marked = 0;
    ListedColour colour = ListedColour::Red;
    std::string note;
};

}  // namespace

template <>
constexpr auto kFields<ListedColour> = enum_up_to(ListedColour::Blue);

template <>
constexpr auto kFields<Listed> = [](auto& io, auto& c) {
    io.bits(wide<2>(c.small), c.flag, c.announced);
    if (c.announced) io(*c.announced);
    io(c.items);
    io.marked(0x51, c.marked);
    io.tail(c.colour, c.note);
};

namespace {

std::string listed_hex(const Listed& value) {
    std::string bytes;
    RecordWriter out(bytes);
    FieldWriter{out}(value);
    return formats::to_hex(bytes);
}

// Returns the encoding of what was read, or "refused".
std::string listed_again(std::string_view hex) {
    const std::string bytes = formats::from_hex(hex);
    RecordReader in(bytes);
    Listed value;
    FieldReader{in}(value);
    return in.finished() ? listed_hex(value) : "refused";
}

TEST_CASE("One list of fields writes a record and reads it back", "[formats]") {
    const auto check = [](const Listed& value, const std::string& hex) {
        CHECK(listed_hex(value) == hex);
        CHECK(listed_again(hex) == hex);
    };
    check({}, "0000000000");
    check({3, true, 0x0102, {7, 8}, 9, ListedColour::Blue, ""}, "0f0201020000000708510901");
    // An unset field of the tail is written when a later one is set.
    check({0, false, std::nullopt, {}, 0, ListedColour::Red, "a"}, "0000000000000100000061");
}

TEST_CASE("A list of fields refuses bytes that it would not write", "[formats]") {
    CHECK(listed_again("1000000000") == "refused");            // an unknown flag
    CHECK(listed_again("00ffffffff07") == "refused");          // more items than bytes
    CHECK(listed_again("00000000005100") == "refused");        // a mark before an unset field
    CHECK(listed_again("000000000002") == "refused");          // an enum beyond its last value
    CHECK(listed_again("000000000000") == "refused");          // a tail that ends unset
    CHECK(listed_again("00000000000100000000") == "refused");  // the same, in its second field
}

}  // namespace
}  // namespace quorate::cluster
