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
            linger.on_publishes(per_packet);
            if (log != nullptr) log->count_request();
        }
        return linger.wait_until() > now;
    }

    InputLinger linger;
    Time now{std::chrono::seconds(1)};
    std::vector<InputLinger::Socket> sockets{};
    InputLinger::Publishes per_packet{};
    Cadence* log = nullptr;  // counts a request for each packet
};

constexpr InputLinger::Publishes kLingerQos0{1, 0, 0};
constexpr InputLinger::Publishes kLingerQos1{0, 1, 0};
constexpr InputLinger::Publishes kLingerQos2{0, 0, 1};

// The time between two reads, after a second of that load; zero if the loop does not wait.
InputLinger::Time linger_period_after(LingerFleet& fleet, int clients, int per_second) {
    if (!fleet.waits_after(clients, per_second)) return {};
    fleet.now = fleet.linger.wait_until();
    InputLinger::Socket late;
    fleet.linger.on_ready(late, fleet.now);
    return fleet.linger.wait_until() - fleet.now;
}

// Devices whose QoS 1 messages a standalone node commits.
LingerFleet standalone_linger_fleet(Cadence& cadence, bool first_loop = true) {
    return {.linger = InputLinger({LingerFleet::kPeriod, true, &cadence, first_loop}),
            .per_packet = kLingerQos1,
            .log = &cadence};
}

TEST_CASE("a loop lingers only while many clients send now and then") {
    LingerFleet fleet{InputLinger({.period_max = LingerFleet::kPeriod})};
    CHECK_FALSE(fleet.waits_after(500, 500));
    CHECK(fleet.waits_after(5000, 5000));
    CHECK(fleet.linger.wait_until() - fleet.now <= LingerFleet::kPeriod);
    // Clients that send every 0.4 ms may be waiting for each answer.
    CHECK_FALSE(fleet.waits_after(2, 5000));
    CHECK(fleet.waits_after(5000, 5000));
    CHECK_FALSE(fleet.waits_after(50, 50));
}

TEST_CASE("the period is at most a third of the fastest client's interval") {
    LingerFleet fleet{InputLinger({.period_max = LingerFleet::kPeriod})};
    // Each sends every 4 ms.
    REQUIRE(fleet.waits_after(20, 5000));
    CHECK(fleet.linger.wait_until() - fleet.now <= LingerFleet::kPeriod / 2);
}

TEST_CASE(
    "one client that sends packet after packet ends the lingering, unless its input may wait") {
    for (const bool may_wait : {false, true}) {
        LingerFleet fleet{InputLinger({.period_max = LingerFleet::kPeriod})};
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
        LingerFleet fleet{InputLinger({.period_max = LingerFleet::kPeriod})};
        REQUIRE(fleet.waits_after(5000, 5000, offset));
        CHECK(((fleet.linger.wait_until() + offset) % LingerFleet::kPeriod).count() == 0);
    }
}

TEST_CASE("workers get a cadence only while every client sends rarely") {
    Cadence cadence;
    LingerFleet fleet{InputLinger({.period_max = LingerFleet::kPeriod, .cadence = &cadence})};
    REQUIRE(fleet.waits_after(5000, 5000));
    const auto read = fleet.linger.wait_until();
    const auto proposes = cadence.next(read).value_or(read);
    CHECK(proposes > read);
    CHECK(proposes < read + LingerFleet::kPeriod / 2);
    // Each sends every 10 ms.
    REQUIRE(fleet.waits_after(50, 5000));
    CHECK_FALSE(cadence.next(fleet.now));
}

TEST_CASE("QoS 0 waits a third of the period, unless many publishes beside it are answered") {
    const InputLinger::Time longest = LingerFleet::kPeriod;
    LingerFleet fleet{InputLinger({.period_max = longest})};
    fleet.per_packet = kLingerQos0;
    CHECK(linger_period_after(fleet, 5000, 5000) == longest / 3);
    CHECK(linger_period_after(fleet, 2, 5000) == InputLinger::Time());
    for (const auto& answered : {kLingerQos1, kLingerQos2, InputLinger::Publishes{100, 1, 0}}) {
        fleet.per_packet = answered;
        CHECK(linger_period_after(fleet, 5000, 5000) == longest);
    }
}

TEST_CASE("a standalone node gives a fleet half the period, and proposes soon after each read") {
    Cadence cadence;
    LingerFleet fleet = standalone_linger_fleet(cadence);
    CHECK(linger_period_after(fleet, 5000, 5000) == LingerFleet::kPeriod / 2);
    const auto proposes = cadence.next(fleet.now).value_or(fleet.now);
    CHECK(proposes > fleet.now);
    CHECK(proposes <= fleet.now + InputLinger::Time(LingerFleet::kPeriod) / 8);
}

TEST_CASE("a standalone node waits for nothing but a fleet's commits") {
    Cadence cadence;
    LingerFleet fleet = standalone_linger_fleet(cadence);
    REQUIRE(fleet.waits_after(5000, 5000));
    int clients = 5000;
    int per_second = 5000;
    SECTION("a low rate") {
        per_second = 500;
    }
    SECTION("clients that send every ten periods, and may be waiting for each answer") {
        clients = 100;
    }
    SECTION("QoS 0") {
        fleet.per_packet = kLingerQos0;
    }
    SECTION("QoS 2") {
        fleet.per_packet = kLingerQos2;
    }
    SECTION("messages that stay in the loops") {
        fleet.per_packet = {};
    }
    SECTION("messages that a worker passes on without a commit") {
        fleet.log = nullptr;
    }
    SECTION("packets that hold a batch already") {
        fleet.per_packet = {0, 20, 0};
    }
    CHECK_FALSE(fleet.waits_after(clients, per_second));
    CHECK_FALSE(cadence.next(fleet.now));
}

TEST_CASE("an eager client of another loop suspends the cadence while it sends") {
    Cadence cadence;
    LingerFleet first = standalone_linger_fleet(cadence);
    LingerFleet other = standalone_linger_fleet(cadence, false);
    REQUIRE(first.waits_after(5000, 5000));
    REQUIRE_FALSE(other.waits_after(1, 1000));
    CHECK_FALSE(cadence.next(other.now));
    REQUIRE_FALSE(other.waits_after(50, 50));
    CHECK(cadence.next(other.now));
}

TEST_CASE("a period of zero never lingers") {
    LingerFleet fleet{InputLinger(LingerOptions())};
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
