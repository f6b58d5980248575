// A worker whose turns other threads run.
#include <atomic>
#include <chrono>
#include <future>
#include <thread>
#include <vector>

#include "cluster/group/worker.h"
#include "proto/base/inline_runner.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

struct BareWorker final : storage::LogSink {
    BareWorker() { worker.start(); }
    ~BareWorker() override { worker.stop(); }
    void submit(storage::LogRequest /*request*/) override {}

    void post_inline(InlineRunner& runner, Task task) {
        runner.open();
        worker.post_reserved(std::move(task));
        runner.run();
    }

    SystemClock clock;
    storage::MemoryLogStore log;
    storage::MemoryStateStore state;
    Worker worker{WorkerOptions{}, GroupContext{log, state, clock}, *this};
};

TEST_CASE("a timer set in an inline turn wakes the worker's own thread") {
    BareWorker bare;
    InlineRunner runner(bare.clock);
    const auto caller = std::this_thread::get_id();
    std::promise<std::thread::id> fired;
    // The worker is run inline only once it sleeps.
    for (bool ran_here = false; !ran_here; std::this_thread::yield()) {
        std::promise<bool> where;
        bare.post_inline(runner, [&] {
            const bool here = std::this_thread::get_id() == caller && bare.worker.in_thread();
            if (here) {
                (void)bare.worker.call_later(std::chrono::milliseconds(50),
                                             [&] { fired.set_value(std::this_thread::get_id()); });
            }
            where.set_value(here);
        });
        ran_here = where.get_future().get();
    }
    CHECK_FALSE(bare.worker.in_thread());
    CHECK(fired.get_future().wait_for(std::chrono::minutes(1)) == std::future_status::ready);
}

TEST_CASE("tasks keep their order, and those of other threads never run inline") {
    constexpr std::size_t kInlineThreads = 2;
    constexpr int kTasks = 5000;
    std::vector<int> next(kInlineThreads + 1);
    std::atomic<int> wrong{0};
    {
        BareWorker bare;
        std::vector<std::thread> threads;
        for (std::size_t at = 0; at <= kInlineThreads; ++at) {
            threads.emplace_back([&, at] {
                InlineRunner runner(bare.clock);
                for (int i = 0; i < kTasks; ++i, std::this_thread::yield()) {
                    Task task([&, at, i] {
                        if (next[at]++ != i) ++wrong;
                        if (at == kInlineThreads && InlineRunner::active()) ++wrong;
                    });
                    if (at < kInlineThreads) {
                        bare.post_inline(runner, std::move(task));
                    } else {
                        bare.worker.post_reserved(std::move(task));
                    }
                }
            });
        }
        for (std::thread& thread : threads)
            thread.join();
    }
    CHECK(wrong == 0);
    CHECK(next == std::vector<int>(kInlineThreads + 1, kTasks));
}

TEST_CASE("a borrower never overtakes its own mail, nor runs beside a turn") {
    constexpr std::size_t kThreads = 3;
    constexpr int kTasks = 5000;
    std::vector<int> next(kThreads);
    int all = 0;  // of whoever runs the worker
    std::atomic<int> wrong{0};
    {
        BareWorker bare;
        std::vector<std::thread> threads;
        threads.reserve(kThreads);
        for (std::size_t at = 0; at < kThreads; ++at) {
            threads.emplace_back([&, at] {
                for (int i = 0; i < kTasks; ++i, std::this_thread::yield()) {
                    const auto work = [&, at, i] {
                        ++all;
                        if (next[at]++ != i || !bare.worker.in_thread()) ++wrong;
                        return i % 7 != 0;
                    };
                    if (i % 5 == 0 || !bare.worker.borrow(work))
                        bare.worker.post_reserved([work] { work(); });
                }
            });
        }
        for (std::thread& thread : threads)
            thread.join();
    }
    CHECK(wrong == 0);
    CHECK(all == kTasks * static_cast<int>(kThreads));
}

TEST_CASE("a borrower that leaves work or sets a timer wakes the worker") {
    BareWorker bare;
    while (!bare.worker.borrow([] { return true; }))
        std::this_thread::yield();
    const uint64_t turns = bare.worker.heartbeat();
    while (!bare.worker.borrow([] { return false; }))
        std::this_thread::yield();
    while (bare.worker.heartbeat() == turns)
        std::this_thread::yield();
    std::promise<void> fired;
    const auto set_timer = [&] {
        return bare.worker.call_later(std::chrono::milliseconds(20), [&] { fired.set_value(); })
            .ok();
    };
    while (!bare.worker.borrow(set_timer))
        std::this_thread::yield();
    CHECK(fired.get_future().wait_for(std::chrono::minutes(1)) == std::future_status::ready);
}

}  // namespace
}  // namespace quorate::cluster
