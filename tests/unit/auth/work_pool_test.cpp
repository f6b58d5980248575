#include "broker/auth/work_pool.h"

#include <atomic>
#include <future>
#include <string>

#include <pthread.h>

#include "tests/unit/catch.h"

namespace quorate::broker::test {

TEST_CASE("A pool refuses what is more than may wait, and does the rest", "[auth]") {
    WorkPool pool("passwords", 1, 2);
    std::promise<void> go;
    std::promise<void> begun;
    std::promise<void> last;
    REQUIRE(pool.submit([&] {
        begun.set_value();
        go.get_future().wait();
    }));
    begun.get_future().wait();
    std::atomic<int> done = 0;
    CHECK(pool.submit([&] { ++done; }));
    CHECK(pool.submit([&] {
        ++done;
        last.set_value();
    }));
    CHECK_FALSE(pool.submit([&] { ++done; }));
    CHECK(pool.waiting() == 2);
    go.set_value();
    last.get_future().wait();
    CHECK(done == 2);
}

TEST_CASE("A stopped pool ends what it does, drops what waits and takes nothing", "[auth]") {
    WorkPool pool("passwords", 1, 10'000'000);  // never full: only stop() refuses
    std::promise<void> begun;
    std::atomic<bool> stopping = false;
    std::atomic<int> done = 0;
    REQUIRE(pool.submit([&] {
        begun.set_value();
        while (!stopping)
            std::this_thread::yield();
        ++done;
    }));
    begun.get_future().wait();
    std::thread stopper([&] { pool.stop(); });
    // Refused as soon as stop() has begun.
    while (pool.submit([&] { done += 100; }))
        std::this_thread::yield();
    stopping = true;
    stopper.join();
    CHECK(done == 1);
    CHECK(pool.waiting() == 0);
}

TEST_CASE("The threads of a pool have the pool's name", "[auth]") {
    std::promise<std::string> seen;
    WorkPool pool("inspector", 1, 1);
    REQUIRE(pool.submit([&seen] {
        std::string name(16, '\0');
        ::pthread_getname_np(::pthread_self(), name.data(), name.size());
        seen.set_value(name.substr(0, name.find('\0')));
    }));
    CHECK(seen.get_future().get() == "inspector");
}

}  // namespace quorate::broker::test
