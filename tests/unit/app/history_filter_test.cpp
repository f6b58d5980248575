#include "broker/history/history_filter.h"

#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

constexpr uint64_t kSecondOfMarch = 1'803'945'600'000;  // 2027, at midnight

}  // namespace

TEST_CASE("A history's time is RFC 3339 or a duration with a unit", "[G13]") {
    const auto time = [](std::string_view text) {
        return parse_history_time(text, kSecondOfMarch);
    };
    CHECK(time("2027-03-02T00:00:00Z") == kSecondOfMarch);
    CHECK(time("2027-03-02t01:30:00.25+01:30") == kSecondOfMarch + 250);
    CHECK(time("2027-03-01T19:00:00.0001-05:00") == kSecondOfMarch + 1);
    CHECK(time("1969-12-31T00:00:00Z") == uint64_t{0});
    CHECK(time("1h30m") == kSecondOfMarch - 5'400'000);
    CHECK(time("-12h") == time("12h"));
    CHECK(time("100y") == uint64_t{0});
    for (const char* bad :
         {"", "-", "--1h", "2027", "never", "2027-03-02", "2027-03-02T00:00:00",
          "2027-02-29T00:00:00Z", "2027-03-02T24:00:00Z", "2027-03-02T00:00:00.Z"}) {
        INFO(bad);
        CHECK(!time(bad));
    }
    CHECK(format_history_time(kSecondOfMarch + 3'723'004) == "2027-03-02T01:02:03.004Z");
}

TEST_CASE("A history's filter has a name, a start and a filter that is not shared", "[G13]") {
    using Start = HistoryFilter::Start;
    const auto parse = [](const std::string& rest) {
        return parse_history_filter("$history/p/" + rest, kSecondOfMarch);
    };
    CHECK(parse("earliest/a/+/#").value().topics == "a/+/#");
    CHECK(parse("latest/$events/#").value().start == Start::Latest);
    CHECK(parse("-1s/a").value().since_ms == kSecondOfMarch - 1000);
    CHECK(parse("2028-01-01T00:00:00Z/a").value().start == Start::FutureTime);
    CHECK(format_position(parse("0123456789abcdef-3-7-0/a").value().after) ==
          "0123456789abcdef-3-7-0");
    for (const char* bad :
         {"", "#", "latest", "latest/", "+/a", "12h/a", "latest/a/#/b", "latest/$share/g/a",
          "0123456789abcdef-3-0-1/a", "0123456789abcdef-3-7/a", "0123456789abcdef-3-7-1-1/a"}) {
        INFO(bad);
        CHECK(!parse(bad));
    }
    CHECK(history_name_of("$history/p") == "p");
    CHECK(history_name_of("history/p/latest/a").empty());
}

}  // namespace quorate::broker::test
