#include "proto/base/text.h"

#include "tests/unit/catch.h"

namespace quorate {

TEST_CASE("lines are taken without their LF or CR LF") {
    std::string_view text = "one\r\n\ntwo";
    CHECK(take_line(text) == "one");
    CHECK(take_line(text).empty());
    CHECK(take_line(text) == "two");
    CHECK(text.empty());
}

TEST_CASE("a printable name is bounded and has no control characters") {
    CHECK(is_printable_name("a b", 3));
    CHECK_FALSE(is_printable_name("a b", 2));
    CHECK_FALSE(is_printable_name("", 3));
    CHECK_FALSE(is_printable_name("a\t", 3));
    CHECK_FALSE(is_printable_name("a\x7f", 3));
}

TEST_CASE("a star in a pattern matches any run of characters") {
    CHECK(matches_pattern("a*b*c", "abc"));
    CHECK(matches_pattern("*ab", "aabab"));
    CHECK(matches_pattern("**", ""));
    CHECK_FALSE(matches_pattern("ab*ba", "aba"));
    CHECK_FALSE(matches_pattern("", "a"));
}

}  // namespace quorate
