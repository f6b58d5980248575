#include "proto/base/inline_runner.h"

#include <chrono>
#include <functional>
#include <vector>

#include "proto/base/wake_batch.h"
#include "tests/unit/catch.h"

namespace quorate {
namespace {

struct SteppedClock final : Clock {
    [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
    [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }
    std::chrono::nanoseconds time{std::chrono::seconds(1)};
};

struct CountedWork final : InlineWork {
    void run_inline() noexcept override {
        ++runs;
        if (body) body();
    }
    void wake_thread() noexcept override { ++wakes; }
    void offer() {
        if (!InlineRunner::defer(*this)) wake_thread();
    }
    std::function<void()> body;
    int runs = 0;
    int wakes = 0;
};

TEST_CASE("a batch of wake-ups wakes each thread once, when it is closed") {
    WakeBatch batch;
    WakeBatch of_guest;
    std::vector<CountedWork> work(WakeBatch::kWorkMax + 1);
    CHECK_FALSE(WakeBatch::defer(work.front()));
    batch.open();
    for (std::size_t at = 0; at < 2 * WakeBatch::kWorkMax; ++at)
        CHECK(WakeBatch::defer(work[at / 2]));
    CHECK_FALSE(WakeBatch::defer(work.back()));
    of_guest.close();
    CHECK(work.front().wakes == 0);
    batch.close();
    CHECK_FALSE(WakeBatch::defer(work.front()));
    batch.open();
    batch.close();
    for (const CountedWork& each : work)
        CHECK(each.wakes == (&each == &work.back() ? 0 : 1));
}

TEST_CASE("a thread runs work inline only between open and run") {
    const SteppedClock clock;
    InlineRunner runner(clock);
    CountedWork work;
    work.offer();
    CHECK(work.wakes == 1);
    runner.open();
    work.offer();
    CHECK(work.runs == 0);
    runner.run();
    CHECK(work.runs == 1);
    work.offer();
    CHECK(work.wakes == 2);
}

TEST_CASE("inline work that always hands on more is cut off") {
    const SteppedClock clock;
    InlineRunner runner(clock);
    CountedWork work;
    work.body = [&work] { work.offer(); };
    runner.open();
    work.offer();
    runner.run();
    CHECK(work.runs == static_cast<int>(InlineRunner::kWorkMax));
    CHECK(work.wakes == 1);
}

TEST_CASE("inline work gets a bounded share of the thread, and none is lost") {
    constexpr std::chrono::microseconds kStep{100};
    constexpr int kOffers = 10'000;
    SteppedClock clock;
    InlineRunner runner(clock);
    CountedWork work;
    work.body = [&] { clock.time += 3 * kStep; };
    const auto began = clock.time;
    for (int i = 0; i < kOffers; ++i) {
        clock.time += kStep;
        runner.open();
        work.offer();
        runner.run();
    }
    CHECK(work.runs + work.wakes == kOffers);
    const auto percent = 100 * work.runs * 3 * kStep / (clock.time - began);
    CHECK(percent <= InlineRunner::kSharePercent + 1);
    CHECK(percent >= InlineRunner::kSharePercent - 1);
}

}  // namespace
}  // namespace quorate
