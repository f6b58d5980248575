#include "broker/connector/runtime/flight_limit.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector {

TEST_CASE("what a queue has in flight follows the sizes of its messages") {
    using namespace std::chrono_literals;
    const FlightLimit limit({1'000'000, 16'000'000}, 4000);
    CHECK(limit.window_max() == 4000);
    CHECK_FALSE(limit.better_window({199, 1'990'000, false, 4000}));
    CHECK(limit.room({200, 2'000'000, false, 4000}) == 0);
    CHECK(limit.better_window({200, 2'000'000, false, 4000}) == 200);
    CHECK(limit.better_window({50, 500'000, true, 4000}) == 200);
    CHECK_FALSE(limit.better_window({200, 2'000'000, false, 200, 1h}));
    CHECK_FALSE(limit.better_window({200, 20'000, false, 200, 1s}));
    CHECK(limit.better_window({200, 20'000, false, 200, 1min}) == 4000);
}

TEST_CASE("a small queue still has two messages in flight") {
    CHECK(FlightLimit({5, 1024}, 4000).window_max() == 2);
    CHECK(FlightLimit({2, 1024}, 4000).window_max() == 1);
    CHECK(FlightLimit({800, 1024}, 1).window_max() == 1);
    CHECK(FlightLimit({800, 1024}, 4000).room({1, 500, false, 100}) == 1);
    CHECK_FALSE(FlightLimit().better_window({9, 1U << 30U, true, 4000}));
}

}  // namespace quorate::broker::connector
