#include <string>
#include <vector>

#include "broker/ctl/command_line.h"
#include "broker/ctl/durations.h"
#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

bool is_usage_error(const std::vector<std::string>& arguments) {
    const auto out = parse_command_line(arguments, "1.2.3");
    return std::holds_alternative<ExitNow>(out) && std::get<ExitNow>(out).code == ExitCode::Usage;
}

TEST_CASE("a duration is numbers with units, or plain seconds", "[ctl]") {
    CHECK(parse_seconds("90s") == 90U);
    CHECK(parse_seconds("15m") == 900U);
    CHECK(parse_seconds("12h") == 43'200U);
    CHECK(parse_seconds("030d") == 2'592'000U);
    CHECK(parse_seconds("49710d") == 4'294'944'000U);
    CHECK(parse_seconds("30") == 30U);
    CHECK(parse_seconds("1h30m") == 5400U);
    CHECK(parse_seconds("1.5h") == 5400U);
    CHECK(parse_seconds("2w") == 1'209'600U);
    CHECK(parse_duration("0.5ms") == 0.0005);
    CHECK(parse_duration("1s250ms") == 1.25);
    for (const char* text :
         {"", "d", "1h30", "0d", "-1d", "1M", "1ms", "inf", ".", "1 x", "49711d"})
        CHECK_FALSE(parse_seconds(text));
}

TEST_CASE("a duration is shown in the largest unit that leaves at least 2", "[ctl]") {
    CHECK(rounded_duration(0) == "0s");
    CHECK(rounded_duration(119) == "119s");
    CHECK(rounded_duration(120) == "2m");
    CHECK(rounded_duration(172'799) == "47h");
    CHECK(rounded_duration(2'678'405) == "31d");
}

TEST_CASE("session delete takes either a client or a time away", "[ctl]") {
    const auto out = parse_command_line({"session", "delete", "--away-for", "30d"}, "1.2.3");
    REQUIRE(std::holds_alternative<Request>(out));
    CHECK(std::get<Request>(out).clients.away_seconds == 2'592'000U);
    CHECK(is_usage_error({"session", "delete", "--yes"}));
    CHECK(is_usage_error({"session", "delete", "--away-for", "0s"}));
    CHECK(is_usage_error({"session", "delete", "c", "--away-for", "30d"}));
    CHECK(is_usage_error({"session", "delete", "--away-for", "30"}));
    for (const char* selector : {"--user", "--client"})
        CHECK(is_usage_error({"session", "delete", "--away-for", "30d", selector, "", "--yes"}));
}

}  // namespace
}  // namespace quorate::ctl
