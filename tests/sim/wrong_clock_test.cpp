#include "tests/sim/wrong_clock.h"

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <ctime>

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "proto/base/environment.h"
#include "tests/unit/catch.h"

namespace quorate::sim {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;

nanoseconds true_time() {
    return std::chrono::steady_clock::now().time_since_epoch();
}

timespec wall_in(milliseconds later) {
    timespec until{};
    ::clock_gettime(CLOCK_REALTIME, &until);
    until.tv_nsec += nanoseconds(later).count();
    until.tv_sec += until.tv_nsec / 1'000'000'000;
    until.tv_nsec %= 1'000'000'000;
    return until;
}

// Waits until a moment of the wall clock, as libraries do; how long that truly took.
nanoseconds wait_as_libraries_do(milliseconds length) {
    uint32_t word = 0;
    const nanoseconds start = true_time();
    const timespec until = wall_in(length);
    const long result =
        ::syscall(SYS_futex, &word, FUTEX_WAIT_BITSET | FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME,
                  0U, &until, nullptr, FUTEX_BITSET_MATCH_ANY);
    CHECK(result == -1);
    CHECK(errno == ETIMEDOUT);
    return true_time() - start;
}

TEST_CASE("The wall clock jumps, the clock that measures does not") {
    const SystemClock clock;
    const milliseconds wall = clock.wall();
    const nanoseconds now = clock.now();
    set_wall_step(3600);
    CHECK(clock.wall() - wall >= hours(1));
    CHECK(clock.now() - now < hours(1));
    set_wall_step(-3600);
    CHECK(clock.wall() < wall);
    set_wall_step(0);
    CHECK(clock.wall() >= wall);
}

TEST_CASE("A wait until a moment of the wall clock keeps its length after a jump") {
    for (const int64_t step : {3600, -3600, 0}) {
        set_wall_step(step);
        const nanoseconds waited = wait_as_libraries_do(milliseconds(30));
        CHECK(waited >= milliseconds(29));
        CHECK(waited < std::chrono::seconds(30));
    }
    set_wall_step(0);
}

TEST_CASE("The clock that measures drifts and never goes back") {
    const SystemClock clock;
    for (const uint32_t percent : {200U, 50U, 100U}) {
        nanoseconds last = clock.now();
        set_clock_rate(percent);
        const nanoseconds before = true_time();
        const nanoseconds shown = clock.now();
        const nanoseconds start = true_time();
        CHECK(shown >= last);
        while (true_time() - start < milliseconds(20)) {
            const nanoseconds now = clock.now();
            CHECK(now >= last);
            last = now;
        }
        const nanoseconds advanced = clock.now() - shown;
        const nanoseconds passed = true_time() - before;  // encloses both readings
        CHECK(advanced <= passed * percent / 100 + milliseconds(1));
        CHECK(advanced >= milliseconds(19) * percent / 100);
    }
}

}  // namespace
}  // namespace quorate::sim
