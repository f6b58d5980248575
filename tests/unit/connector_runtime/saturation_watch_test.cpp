#include "broker/connector/runtime/saturation_watch.h"

#include <algorithm>

#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

// A queue that is looked at each second.
struct WatchedQueue {
    // Returns the longest saturation that was reported meanwhile, in seconds.
    int64_t run(int seconds, uint64_t published, uint64_t accepted) {
        int64_t longest = 0;
        for (int i = 0; i < seconds; ++i) {
            sample.at += std::chrono::seconds(1);
            const uint64_t taken = std::min(sample.messages + published, accepted);
            const uint64_t left = sample.messages + published - taken;
            sample.acknowledged += taken;
            sample.messages = std::min(left, limit);
            sample.dropped += left - sample.messages;
            watch.add(sample);
            longest = std::max<int64_t>(longest, now());
        }
        return longest;
    }
    [[nodiscard]] int64_t now() const { return watch.saturated().count(); }

    uint64_t limit = 1'000'000;
    QueueSample sample{.window = 256};
    SaturationWatch watch;
};

TEST_CASE("A backlog that grows or stays while the far side accepts is saturation") {
    WatchedQueue queue;
    CHECK(queue.run(100, 1000, 1000) == 0);
    CHECK(queue.run(101, 1500, 1000) == 100);
    CHECK(queue.run(300, 1000, 1000) == 400);
    queue.run(60, 0, 1000);
    CHECK(queue.now() == 0);
}

TEST_CASE("A full queue that drops is saturated, also if it is smaller than the window") {
    for (const uint64_t limit : {100U, 5000U}) {
        WatchedQueue queue;
        queue.limit = limit;
        queue.run(100, 2000, 1000);
        CHECK(queue.now() >= 98);
    }
}

TEST_CASE("An outage is no saturation, nor is catching up after it or after a burst") {
    WatchedQueue queue;
    queue.run(10, 1000, 1000);
    CHECK(queue.run(600, 1000, 0) < 15);
    CHECK(queue.now() == 0);
    CHECK(queue.run(600, 1000, 2000) < 60);
    queue.run(1, 500'000, 2000);
    CHECK(queue.run(600, 1000, 2000) < 60);
}

TEST_CASE("Bursts each minute are saturation only if each leaves more behind") {
    for (const uint64_t burst : {50'000U, 70'000U}) {
        WatchedQueue queue;
        for (int minute = 0; minute < 5; ++minute) {
            queue.run(1, burst, 1000);
            queue.run(59, 0, 1000);
        }
        CHECK((queue.now() >= 60) == (burst > 60'000));
    }
}

}  // namespace
}  // namespace quorate::broker::connector
