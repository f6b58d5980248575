#include "proto/mqtt/event_format.h"

#include <string>

#include "proto/mqtt/topic.h"
#include "tests/unit/catch.h"

namespace quorate::mqtt {
namespace {

TEST_CASE("Any client ID is one level of a valid event topic", "[G12]") {
    const auto level = [](std::string_view id) {
        const std::string topic = event_topic("e/", id);
        CHECK(valid_topic_name(topic));
        return topic.substr(2);
    };
    CHECK(level("pump-7 $\xC3\xA4\xF0\x9F\x98\x80") == "pump-7 $\xC3\xA4\xF0\x9F\x98\x80");
    CHECK(level("a/b+#%") == "a%2Fb%2B%23%25");
    CHECK(level(std::string_view("\0\n\x7F", 3)) == "%00%0A%7F");
    // A subscriber may close its connection on these (MQTT 5 §1.5.4).
    CHECK(level("\xC2\x85\xEF\xBF\xBF") == "%C2%85%EF%BF%BF");
    CHECK(level("\xFFz\xE2\x82") == "%FFz%E2%82");

    const std::string longest(kEventIdBytesMax, 'x');
    CHECK(level(longest) == longest);
    const std::string hashed = level(longest.substr(1) + "/");
    CHECK(hashed.size() == 18);
    CHECK(hashed.starts_with("%%"));
    CHECK(hashed.find_first_not_of("0123456789ABCDEF", 2) == std::string::npos);
    CHECK(hashed != level(longest + "x"));
}

TEST_CASE("Any text and time give an event of valid JSON", "[G12]") {
    EventJson json("e", "\"\\\n\x01", "", 0);
    json.text("a", "\xC3\xA4\xC3z");
    json.number("b", std::nullopt);
    json.number("c", UINT64_MAX);
    json.flag("d", true);
    CHECK(json.finish() == R"({"event":"e","client_id":"\"\\\n\u0001","user":null,)"
                           R"("time":"1970-01-01T00:00:00.000Z",)"
                           "\"a\":\"\xC3\xA4\xEF\xBF\xBDz\","
                           R"("b":null,"c":18446744073709551615,"d":true})");
    CHECK(EventJson("e", "", "u", 1'709'251'199'999).finish() ==
          R"({"event":"e","client_id":"","user":"u","time":"2024-02-29T23:59:59.999Z"})");
    CHECK(EventJson("e", "", "u", UINT64_MAX).finish().ends_with(R"(9999-12-31T23:59:59.999Z"})"));
}

}  // namespace
}  // namespace quorate::mqtt
