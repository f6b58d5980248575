#include "proto/base/queue_pacer.h"

#include "tests/unit/catch.h"

namespace quorate {
namespace {

using Ms = std::chrono::milliseconds;

// A queue of messages of 100 bytes whose limits are 1,000 messages and `bytes_max`.
struct PacedQueue {
    QueuePacer pacer;
    uint64_t bytes_max = 1'000'000;
    bool pressure = false;

    uint16_t hold_at(int64_t now_ms, uint64_t messages, uint64_t consumed) {
        pacer.observe(Ms(now_ms),
                      {{messages, messages * 100}, {1000, bytes_max}, consumed, pressure});
        return pacer.hold_ms(Ms(5000));
    }
};

TEST_CASE("The hold is the excess over half the limit at the subscriber's rate", "[G11]") {
    PacedQueue queue;
    CHECK(queue.hold_at(0, 10, 0) == 0);
    CHECK(queue.hold_at(500, 500, 50) == 0);
    CHECK(queue.hold_at(900, 520, 90) == 200);
    CHECK(queue.pacer.cause() == QueuePacer::Cause::Messages);
    CHECK(queue.hold_at(950, 1200, 95) == 5000);
}

TEST_CASE("Sensors beside a camera are minor, and a crowd of equals is not", "[G11]") {
    const bool camera = GENERATE(true, false);
    PublisherShares shares;
    uint64_t held = 0;
    for (uint64_t step = 0; step < 50'000; ++step) {
        if (camera && step % 100 == 0) REQUIRE(shares.add(UINT64_MAX, 100'000, 10'000'000));
        if (shares.add(step % 5'000, 20, 10'000'000)) ++held;
    }
    CHECK(held == (camera ? 0 : 50'000));
    CHECK(shares.size() <= PublisherShares::kPublishersMax);
}

TEST_CASE("A crowd cannot hide behind one earlier burst", "[G11]") {
    PublisherShares shares;
    REQUIRE(shares.add(0, 100'000, UINT64_MAX));
    uint64_t held = 0;
    for (uint64_t device = 1; device <= 50'000; ++device)
        held += shares.add(device, 20, UINT64_MAX) ? 1U : 0U;
    CHECK(held > 30'000);
}

TEST_CASE("The limit in bytes paces as the one in messages does", "[G11]") {
    PacedQueue queue;
    queue.bytes_max = 20'000;
    CHECK(queue.hold_at(0, 10, 0) == 0);
    CHECK(queue.hold_at(500, 110, 50) == 100);
    CHECK(queue.pacer.cause() == QueuePacer::Cause::Bytes);
}

TEST_CASE("A subscriber that has acknowledged nothing for five seconds does not pace", "[G11]") {
    PacedQueue queue;
    CHECK(queue.hold_at(0, 10, 0) == 0);
    CHECK(queue.hold_at(100, 900, 0) == 0);
    CHECK(queue.hold_at(200, 900, 1) > 0);
    CHECK(queue.hold_at(5100, 900, 1) > 0);
    CHECK(queue.hold_at(5200, 900, 1) == 0);
    CHECK(queue.pacer.above_threshold());
}

TEST_CASE("A client that returns to a backlog paces only when it grows", "[G11]") {
    PacedQueue queue;
    CHECK(queue.hold_at(0, 1000, 0) == 0);
    CHECK(queue.hold_at(500, 950, 50) == 0);
    CHECK(queue.hold_at(900, 960, 90) == 100);
}

TEST_CASE("Under the pressure of a budget a queue paces above the length it had then", "[G11]") {
    PacedQueue queue;
    CHECK(queue.hold_at(0, 10, 0) == 0);
    queue.pressure = true;
    CHECK(queue.hold_at(500, 100, 50) == 0);
    CHECK(queue.hold_at(900, 130, 90) == 300);
    CHECK(queue.pacer.cause() == QueuePacer::Cause::Budget);
    queue.pressure = false;
    CHECK(queue.hold_at(950, 130, 95) == 0);
}

}  // namespace
}  // namespace quorate
