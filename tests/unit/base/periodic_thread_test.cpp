#include "proto/base/periodic_thread.h"

#include <array>
#include <future>
#include <semaphore>

#include <pthread.h>

#include "tests/unit/catch.h"

namespace quorate {
namespace {

constexpr std::chrono::seconds kRoundAwaited{60};

void await_end_of(const PeriodicThread& thread) {
    const auto deadline = std::chrono::steady_clock::now() + kRoundAwaited;
    while (thread.running() && std::chrono::steady_clock::now() < deadline)
        std::this_thread::yield();
    REQUIRE_FALSE(thread.running());
}

}  // namespace

TEST_CASE("Rounds go on until one names no pause, and can then be started again", "[base]") {
    int rounds = 0;
    std::array<char, 16> name{};
    PeriodicThread thread("rounds");
    const auto round = [&]() -> PeriodicThread::Next {
        ::pthread_getname_np(::pthread_self(), name.data(), name.size());
        if (++rounds % 3 == 0) return std::nullopt;
        return std::chrono::milliseconds(rounds == 1 ? -5 : 1);
    };
    for (const int expected : {3, 6}) {
        REQUIRE(thread.try_start({}, round).ok());
        await_end_of(thread);
        CHECK(rounds == expected);
    }
    CHECK(std::string_view(name.data()) == "rounds");
}

TEST_CASE("A wake-up before the start or during a round is not lost", "[base]") {
    std::counting_semaphore<8> began(0);
    int rounds = 0;
    bool rested = true;
    PeriodicThread thread("woken");
    thread.wake();
    thread.start(PeriodicThread::kUntilWoken, [&] {
        if (++rounds == 1) {
            thread.wake();
            rested = thread.rest(PeriodicThread::kUntilWoken);
        }
        began.release();
        return PeriodicThread::Pause::max();
    });
    REQUIRE(began.try_acquire_for(kRoundAwaited));
    REQUIRE(began.try_acquire_for(kRoundAwaited));
    thread.wake();
    REQUIRE(began.try_acquire_for(kRoundAwaited));
    thread.stop();
    CHECK(rounds == 3);
    CHECK_FALSE(rested);
}

TEST_CASE("A stop ends a round's rest, waits for the round, and is final", "[base]") {
    std::promise<void> began;
    int rounds = 0;
    PeriodicThread thread("stopped");
    const auto round = [&] {
        began.set_value();
        if (!thread.rest(PeriodicThread::kUntilWoken) && thread.stopping()) ++rounds;
        return PeriodicThread::Pause(0);
    };
    const std::future<void> begun = began.get_future();
    thread.start({}, round);
    thread.start({}, round);  // It is running already.
    begun.wait();
    thread.stop();
    CHECK(rounds == 1);
    thread.start({}, round);
    CHECK_FALSE(thread.running());
}

}  // namespace quorate
