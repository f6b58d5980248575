#include "broker/server/watchdog.h"

#include "tests/unit/catch.h"

using quorate::broker::StallDetector;
using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_CASE("a loop is stalled when it does not turn while the main thread runs", "[app]") {
    StallDetector detector;
    for (int i = 0; i < 10; ++i)
        CHECK_FALSE(detector.stalled(seconds(1), seconds(12) + milliseconds(i)));
    CHECK_FALSE(detector.stalled(seconds(1), seconds(13)));
    CHECK(detector.stalled(seconds(1), seconds(14)));
}

TEST_CASE("pauses of the whole process are no stall", "[app]") {
    StallDetector detector;
    for (int minute = 1; minute < 10; ++minute)
        CHECK_FALSE(detector.stalled(seconds(60 * (minute - 1)), seconds(60 * minute)));
    CHECK_FALSE(detector.stalled(std::nullopt, seconds(601)));
}
