#include "broker/frontend/client_rates.h"

#include <atomic>
#include <thread>
#include <vector>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;

TEST_CASE("So many takeovers of an identifier come at once, then one each part of the period") {
    ClientRates rates;
    const milliseconds now{1'000'000};
    for (int i = 0; i < 10; ++i)
        CHECK(rates.take(7, 10, minutes(1), now));
    CHECK_FALSE(rates.take(7, 10, minutes(1), now));
    CHECK(rates.take(8, 10, minutes(1), now));
    CHECK_FALSE(rates.take(7, 10, minutes(1), now + milliseconds(5'999)));
    CHECK(rates.take(7, 10, minutes(1), now + milliseconds(6'000)));
    CHECK_FALSE(rates.take(7, 10, minutes(1), now + milliseconds(6'000)));
}

TEST_CASE("Several loops share what is allowed to an identifier") {
    ClientRates rates;
    std::atomic<int> allowed{0};
    std::vector<std::thread> loops;
    for (int i = 0; i < 4; ++i) {
        loops.emplace_back([&] {
            for (int k = 0; k < 1'000; ++k)
                allowed += rates.take(7, 10, minutes(1), milliseconds(5)) ? 1 : 0;
        });
    }
    for (std::thread& loop : loops)
        loop.join();
    CHECK(allowed == 10);
}

TEST_CASE("Without a limit every takeover is allowed, and nothing is kept") {
    ClientRates rates;
    for (int i = 0; i < 100; ++i)
        CHECK(rates.take(7, 0, minutes(1), milliseconds(5)));
}

TEST_CASE("More identifiers than are kept are all allowed") {
    ClientRates rates;
    for (uint64_t client = 0; client < 200'000; ++client)
        REQUIRE(rates.take(client, 1, minutes(1), milliseconds(5)));
}

}  // namespace
}  // namespace quorate::broker
