#include "broker/net/input_linger.h"

#include <atomic>
#include <chrono>
#include <thread>
#include <vector>

#include "broker/net/loop_pause.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// Clients that send in turn, evenly spread in time.
struct LingerFleet {
    using Time = InputLinger::Time;
    static constexpr std::chrono::milliseconds kPeriod{2};

    // Whether the loop waits after a second of that.
    bool waits_after(int clients, int per_second, Time wall_offset = {}) {
        sockets.resize(static_cast<std::size_t>(clients));
        for (int i = 0; i < per_second; ++i) {
            now += Time(std::chrono::seconds(1)) / per_second;
            if (i % (per_second / 10) == 0) linger.tick(now, wall_offset);
            linger.on_ready(sockets[static_cast<std::size_t>(i % clients)], now);
        }
        return linger.wait_until() > now;
    }

    InputLinger linger;
    Time now{std::chrono::seconds(1)};
    std::vector<InputLinger::Socket> sockets{};
};

TEST_CASE("a loop lingers only while many clients send now and then") {
    LingerFleet fleet{InputLinger(LingerFleet::kPeriod)};
    CHECK_FALSE(fleet.waits_after(500, 500));
    CHECK(fleet.waits_after(5000, 5000));
    CHECK(fleet.linger.wait_until() - fleet.now <= LingerFleet::kPeriod);
    // Clients that send every 0.4 ms may be waiting for each answer.
    CHECK_FALSE(fleet.waits_after(2, 5000));
    CHECK(fleet.waits_after(5000, 5000));
    CHECK_FALSE(fleet.waits_after(50, 50));
}

TEST_CASE("the period is at most a third of the fastest client's interval") {
    LingerFleet fleet{InputLinger(LingerFleet::kPeriod)};
    // Each sends every 4 ms.
    REQUIRE(fleet.waits_after(20, 5000));
    CHECK(fleet.linger.wait_until() - fleet.now <= LingerFleet::kPeriod / 2);
}

TEST_CASE(
    "one client that sends packet after packet ends the lingering, unless its input may wait") {
    for (const bool may_wait : {false, true}) {
        LingerFleet fleet{InputLinger(LingerFleet::kPeriod)};
        REQUIRE(fleet.waits_after(5000, 5000));
        InputLinger::Socket eager;
        for (int i = 0; i < 60; ++i) {
            fleet.linger.on_ready(eager, fleet.now += LingerFleet::kPeriod / 4);
            if (may_wait) eager.input_may_wait();
        }
        CHECK((fleet.linger.wait_until() > fleet.now) == may_wait);
    }
}

TEST_CASE("lingering ends on multiples of the period in the time of day") {
    for (const int offset_us : {700, -1300}) {
        const std::chrono::microseconds offset(offset_us);
        LingerFleet fleet{InputLinger(LingerFleet::kPeriod)};
        REQUIRE(fleet.waits_after(5000, 5000, offset));
        CHECK(((fleet.linger.wait_until() + offset) % LingerFleet::kPeriod).count() == 0);
    }
}

TEST_CASE("workers get a cadence only while every client sends rarely") {
    Cadence cadence;
    LingerFleet fleet{InputLinger(LingerFleet::kPeriod, &cadence)};
    REQUIRE(fleet.waits_after(5000, 5000));
    const auto read = fleet.linger.wait_until();
    const auto proposes = cadence.next(read).value_or(read);
    CHECK(proposes > read);
    CHECK(proposes < read + LingerFleet::kPeriod / 2);
    // Each sends every 10 ms.
    REQUIRE(fleet.waits_after(50, 5000));
    CHECK_FALSE(cadence.next(fleet.now));
}

TEST_CASE("a period of zero never lingers") {
    LingerFleet fleet{InputLinger({})};
    CHECK_FALSE(fleet.waits_after(5000, 5000));
}

TEST_CASE("a paused loop runs all mail that it accepts") {
    struct Mail final : InlineWork {
        void run_inline() noexcept override { ++runs; }
        void wake_thread() noexcept override {}
        std::atomic<int> runs{0};
    } mail;
    LoopPause pause;
    CHECK_FALSE(pause.offer(mail));
    std::atomic<bool> stop{false};
    std::thread loop([&] {
        while (!stop)
            pause.wait(std::chrono::microseconds(200));
    });
    constexpr int kMails = 500;
    for (int accepted = 0; accepted < kMails; std::this_thread::yield())
        accepted += pause.offer(mail) ? 1 : 0;
    stop = true;
    loop.join();
    CHECK(mail.runs == kMails);
}

}  // namespace
}  // namespace quorate::broker
