#include "broker/net/guest_loops.h"

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <thread>
#include <utility>

#include <sys/socket.h>

#include "broker/net/event_loop.h"
#include "broker/net/stages/transport_stack.h"
#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/net/support.h"

using namespace std::chrono_literals;
using namespace quorate::broker;
using namespace quorate::broker::test;
using quorate::ByteView;
using quorate::LoopId;
using quorate::SystemClock;
using quorate::UniqueFd;

namespace {

// A loop on a thread of its own, which notes whose thread ran its last tick.
class Running : public LoopHooks {
  public:
    explicit Running(uint16_t id) : loop(LoopId(id), clock_) { loop.set_hooks(this); }
    ~Running() { stop(); }
    void start() {
        thread_ = std::thread([this] { loop.run(); });
    }
    void stop() {
        if (!thread_.joinable()) return;
        loop.stop();
        thread_.join();
    }
    [[nodiscard]] std::thread::id own_thread() const { return thread_.get_id(); }
    // Waits for a tick that the thread `by` runs; false after ten seconds.
    [[nodiscard]] bool is_run_by(std::thread::id by) {
        const auto deadline = std::chrono::steady_clock::now() + 10s;
        while (std::chrono::steady_clock::now() < deadline) {
            ticks_.wait(ticks_.load());
            if (ran_.load() == by) return true;
        }
        return false;
    }

    // Gives it something to do without end.
    void keep_busy(bool on) {
        busy_.store(on);
        loop.wakeup();
    }

    std::function<void()> at_wakeup;  // set before start()

  private:
    void on_wakeup() override {
        if (at_wakeup) at_wakeup();
        if (!busy_.load()) return;
        const auto end = std::chrono::steady_clock::now() + 5ms;
        while (std::chrono::steady_clock::now() < end) {
        }
        loop.wakeup();
    }
    void on_tick(std::chrono::nanoseconds /*now*/) override {
        ran_.store(std::this_thread::get_id());
        ticks_.fetch_add(1);
        ticks_.notify_all();
    }

    SystemClock clock_;

  public:
    EventLoop loop;

  private:
    std::thread thread_;
    std::atomic<std::thread::id> ran_{};
    std::atomic<uint32_t> ticks_{0};
    std::atomic<bool> busy_{false};
};

}  // namespace

TEST_CASE("a calm loop is run by the thread of its host, and by its own when the host is busy") {
    Running host(0);
    Running guest(1);
    guest.loop.set_host(host.loop);
    host.start();
    guest.start();
    REQUIRE(guest.is_run_by(host.own_thread()));
    host.keep_busy(true);
    CHECK(guest.is_run_by(guest.own_thread()));
    host.keep_busy(false);
    CHECK(guest.is_run_by(host.own_thread()));
}

TEST_CASE("a loop with much to do stays with its own thread") {
    Running host(0);
    Running busy(1);
    busy.loop.set_host(host.loop);
    host.start();
    busy.start();
    busy.keep_busy(true);
    const auto end = std::chrono::steady_clock::now() + 2s;
    while (std::chrono::steady_clock::now() < end)
        REQUIRE(busy.is_run_by(busy.own_thread()));
}

TEST_CASE("a guest's timers and new connections are served by the host's thread") {
    int ends[2];
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    Client client{UniqueFd(ends[1])};
    Running host(0);
    Running guest(1);
    Recorder handler;
    std::unique_ptr<Timer> timer;
    std::atomic<std::thread::id> fired{};
    std::atomic<std::thread::id> heard{};
    std::atomic<bool> begin{false};
    handler.bytes = [&](Connection&, ByteView view) {
        heard.store(std::this_thread::get_id());
        heard.notify_all();
        return view.size();
    };
    guest.at_wakeup = [&] {
        if (!begin.exchange(false)) return;
        timer = std::make_unique<Timer>(guest.loop, [&] {
            fired.store(std::this_thread::get_id());
            fired.notify_all();
        });
        timer->start(5ms);
        if (ends[0] < 0) return;
        Connection::Origin origin;
        origin.socket = UniqueFd(std::exchange(ends[0], -1));
        guest.loop.connections().add(std::move(origin), handler);
    };
    guest.loop.set_host(host.loop);
    host.start();
    guest.start();
    // A host that stalls within a turn counts as busy, and sends its guest home for a while.
    const auto host_serves = [&](std::atomic<std::thread::id>& by, const auto& ask) {
        for (int tries = 0; tries < 5 && guest.is_run_by(host.own_thread()); ++tries) {
            by.store(std::thread::id{});
            ask();
            by.wait(std::thread::id{});
            if (by.load() == host.own_thread()) return true;
        }
        return false;
    };
    const auto set_timer = [&] {
        begin.store(true);
        guest.loop.wakeup();
    };
    const auto say_hello = [&] { client.send("hello"); };
    REQUIRE(host_serves(fired, set_timer));
    CHECK(host_serves(heard, say_hello));
    guest.stop();
    timer.reset();
}

TEST_CASE("guests end when they are stopped, and go on when their host is") {
    Running host(0);
    Running first(1);
    Running second(2);
    first.loop.set_host(host.loop);
    second.loop.set_host(host.loop);
    host.start();
    first.start();
    second.start();
    REQUIRE(first.is_run_by(host.own_thread()));
    REQUIRE(second.is_run_by(host.own_thread()));
    first.stop();
    REQUIRE(second.is_run_by(host.own_thread()));
    host.stop();
    CHECK(second.is_run_by(second.own_thread()));
    second.stop();
}
