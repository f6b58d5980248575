#include "broker/net/input_linger.h"

#include <atomic>
#include <chrono>
#include <thread>
#include <vector>

#include "broker/net/loop_pause.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using LingerTime = InputLinger::Time;
constexpr LingerTime kLingerMax = std::chrono::milliseconds(4);
constexpr InputLinger::Requests kLingerLocal{1, 0, 0, 0, 0};
constexpr InputLinger::Requests kLingerQos0{0, 1, 0, 0, 0};
constexpr InputLinger::Requests kLingerQos1{0, 0, 1, 0, 0};
constexpr InputLinger::Requests kLingerQos2{0, 0, 0, 1, 0};
constexpr InputLinger::Requests kLingerConnect{0, 0, 0, 0, 1};

// Clients that send in turn, evenly spread in time. By default each packet is committed.
struct LingerFleet {
    explicit LingerFleet(Cadence& shared, bool standalone = false, bool first_loop = true)
        : linger({kLingerMax, standalone, &shared, first_loop}), cadence(shared) {}

    // The time between two reads, after a second of that load; zero if the loop does not wait.
    LingerTime period_after(int clients, int per_second, LingerTime wall_offset = {}) {
        sockets.resize(static_cast<std::size_t>(clients));
        for (int i = 0; i < per_second; ++i) {
            now += LingerTime(std::chrono::seconds(1)) / per_second;
            if (i % (per_second / 10) == 0) linger.tick(now, wall_offset);
            linger.on_ready(sockets[static_cast<std::size_t>(i % clients)], now);
            linger.on_requests(per_packet);
            if (commits) cadence.count_request();
        }
        if (linger.wait_until() <= now) return {};
        now = linger.wait_until();
        InputLinger::Socket late;
        linger.on_ready(late, now);
        return linger.wait_until() - now;
    }

    InputLinger linger;
    Cadence& cadence;
    LingerTime now{std::chrono::seconds(1)};
    std::vector<InputLinger::Socket> sockets;
    InputLinger::Requests per_packet = kLingerQos1;
    bool commits = true;
};

TEST_CASE("a loop lingers only while requests would share a period") {
    Cadence cadence;
    LingerFleet fleet(cadence);
    CHECK(fleet.period_after(300, 300) == LingerTime());
    CHECK(fleet.period_after(400, 400) == kLingerMax);
    CHECK(fleet.period_after(5000, 5000) == kLingerMax);
    CHECK(fleet.period_after(50, 50) == LingerTime());
    // One packet with many is a batch already.
    fleet.per_packet = {0, 0, 20, 0, 0};
    CHECK(fleet.period_after(300, 300) == LingerTime());
}

TEST_CASE("a node of a cluster that commits nothing itself waits only at four times the rate") {
    Cadence cadence;
    LingerFleet fleet(cadence);
    fleet.commits = false;
    CHECK(fleet.period_after(1200, 1200) == LingerTime());
    CHECK(fleet.period_after(1600, 1600) == kLingerMax);
}

TEST_CASE("neither the loop nor the workers wait while the node has capacity to spare") {
    Cadence cadence;
    LingerFleet fleet(cadence);
    for (const bool lingers : {false, true, false}) {
        cadence.set_lingers(lingers);
        CHECK(fleet.period_after(5000, 5000) == (lingers ? kLingerMax : LingerTime()));
        CHECK(cadence.next(fleet.now).has_value() == lingers);
    }
}

TEST_CASE("the period follows what a batch costs") {
    struct Row {
        bool standalone;
        InputLinger::Requests per_packet;
        bool commits;
        LingerTime period;
    };
    const std::vector<Row> rows{
        {false, kLingerQos2, true, kLingerMax},
        {false, kLingerConnect, true, kLingerMax},
        {false, kLingerQos1, false, kLingerMax},
        {false, kLingerQos0, true, kLingerMax / 4},
        {false, {0, 1, 1, 0, 0}, true, kLingerMax / 2},
        {false, {0, 100, 1, 0, 0}, true, kLingerMax / 4},
        {false, {}, true, {}},
        {true, kLingerQos1, true, kLingerMax / 2},
        {true, kLingerQos1, false, {}},
        {true, kLingerQos0, true, {}},
        {true, kLingerQos2, true, {}},
        {true, kLingerConnect, true, {}},
        {true, kLingerLocal, true, {}},
        {true, {10, 0, 1, 0, 0}, true, {}},
    };
    for (const Row& row : rows) {
        INFO("row " << &row - rows.data());
        Cadence cadence;
        LingerFleet fleet(cadence, row.standalone);
        fleet.per_packet = row.per_packet;
        fleet.commits = row.commits;
        CHECK(fleet.period_after(5000, 5000) == row.period);
        CHECK(cadence.next(fleet.now).has_value() == (row.period > LingerTime()));
    }
}

TEST_CASE("a device that connects to publish once counts once") {
    Cadence cadence;
    LingerFleet fleet(cadence);
    const auto waits_at = [&](int visits_per_tick) {
        for (int i = 0; i < visits_per_tick; ++i) {
            InputLinger::Socket socket;
            for (const auto& packet : {kLingerConnect, kLingerQos1}) {
                fleet.linger.on_ready(socket, fleet.now);
                fleet.linger.on_requests(packet);
                cadence.count_request();
            }
        }
        fleet.linger.tick(fleet.now += std::chrono::milliseconds(100), {});
        return cadence.next(fleet.now).has_value();
    };
    CHECK_FALSE(waits_at(0));
    CHECK_FALSE(waits_at(30));
    CHECK(waits_at(40));
}

TEST_CASE("the period is at most a sixth of the fastest client's interval") {
    for (const bool standalone : {false, true}) {
        Cadence cadence;
        LingerFleet fleet(cadence, standalone);
        // Each sends every 8 ms, and then every 4 ms.
        CHECK(fleet.period_after(40, 5000) == kLingerMax / 4);
        CHECK_FALSE(cadence.next(fleet.now));
        CHECK(fleet.period_after(20, 5000) == LingerTime());
    }
}

TEST_CASE(
    "one client that sends packet after packet ends the lingering, unless its input may wait") {
    for (const bool may_wait : {false, true}) {
        Cadence cadence;
        LingerFleet fleet(cadence);
        REQUIRE(fleet.period_after(5000, 5000) == kLingerMax);
        InputLinger::Socket eager;
        for (int i = 0; i < 60; ++i) {
            fleet.linger.on_ready(eager, fleet.now += kLingerMax / 4);
            if (may_wait) eager.input_may_wait();
        }
        CHECK((fleet.linger.wait_until() > fleet.now) == may_wait);
    }
}

TEST_CASE("lingering ends on multiples of the period in the time of day") {
    for (const int offset_us : {700, -1300}) {
        const std::chrono::microseconds offset(offset_us);
        Cadence cadence;
        LingerFleet fleet(cadence);
        REQUIRE(fleet.period_after(5000, 5000, offset) == kLingerMax);
        CHECK(((fleet.linger.wait_until() + offset) % kLingerMax).count() == 0);
    }
}

TEST_CASE("workers propose soon after the loops have read") {
    for (const bool standalone : {false, true}) {
        Cadence cadence;
        LingerFleet fleet(cadence, standalone);
        const LingerTime period = fleet.period_after(5000, 5000);
        const auto proposes = cadence.next(fleet.now).value_or(fleet.now);
        CHECK(proposes > fleet.now);
        CHECK(proposes < fleet.now + period / (standalone ? 4 : 2));
    }
}

TEST_CASE("an eager client of another loop suspends the cadence while it sends") {
    for (const bool standalone : {false, true}) {
        Cadence cadence;
        LingerFleet first(cadence, standalone);
        LingerFleet other(cadence, standalone, false);
        REQUIRE(first.period_after(5000, 5000) > LingerTime());
        REQUIRE(other.period_after(1, 1000) == LingerTime());
        CHECK_FALSE(cadence.next(other.now));
        REQUIRE(other.period_after(50, 50) == LingerTime());
        CHECK(cadence.next(other.now));
    }
}

TEST_CASE("a period of zero never lingers") {
    Cadence cadence;
    InputLinger linger({.cadence = &cadence});
    InputLinger::Socket socket;
    for (LingerTime now{}; now < std::chrono::seconds(1); now += std::chrono::microseconds(100)) {
        if (now % std::chrono::milliseconds(100) == LingerTime()) linger.tick(now, {});
        linger.on_ready(socket = {}, now);
        linger.on_requests(kLingerQos1);
        cadence.count_request();
        REQUIRE(linger.wait_until() == LingerTime());
    }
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
