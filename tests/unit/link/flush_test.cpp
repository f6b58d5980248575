// Threads that gather items and write them themselves.
#include <array>
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "tests/unit/catch.h"
#include "tests/unit/link/node.h"

namespace quorate::link {
namespace {

constexpr Target kTarget{NodeId(2), TrafficClass::Publishes};

// A ping would take along what was forgotten.
void without_pings(LinkOptions& options) {
    options.ping_interval = options.silence_max = std::chrono::minutes(10);
}

void introduce(TestNode& one, TestNode& two) {
    two.knows({&one});
    one.knows({&two});
    REQUIRE(one.wait_up(two));
}

bool arrive(TestNode& at, std::size_t items) {
    return at.recorder.wait([items](const Recorder::Heard& heard) {
        const auto found = heard.items.find({1, kTarget.traffic});
        return found != heard.items.end() && found->second.size() >= items;
    });
}

TEST_CASE("a flush sends all that was gathered, however much it is", "[link]") {
    TestNode one(1, 1, without_pings);
    TestNode two(2, 1, without_pings);
    introduce(one, two);
    std::size_t sent = 0;
    for (const auto& [items, bytes] :
         {std::pair{1, 1U}, {3, 9U}, {600, 1U}, {2, 3'000'000U}, {1, 1U}}) {
        const std::string item(bytes, 'x');
        for (int i = 0; i < items; ++i, ++sent)
            REQUIRE(one.host().gather(kTarget, as_bytes(item)) == Offer::Taken);
        one.host().flush();
        REQUIRE(arrive(two, sent));
    }
}

TEST_CASE("threads that write to one stream lose nothing and keep their order", "[link]") {
    constexpr std::size_t kThreads = 4;
    constexpr std::size_t kItems = 5'000;
    TestNode one(1, 1, without_pings);
    TestNode two(2, 1, without_pings);
    introduce(one, two);
    std::vector<std::thread> threads;
    for (std::size_t thread = 0; thread < kThreads; ++thread) {
        threads.emplace_back([&one, name = std::to_string(thread)] {
            for (std::size_t i = 0; i < kItems; ++i) {
                (void)one.host().gather(kTarget, as_bytes(name), as_bytes(std::to_string(i)));
                one.host().flush();
                std::this_thread::yield();
            }
        });
    }
    for (std::thread& thread : threads)
        thread.join();
    REQUIRE(arrive(two, kThreads * kItems));
    std::array<std::size_t, kThreads> next{};
    for (const std::string& item : two.received(one, kTarget.traffic))
        REQUIRE(std::stoul(item.substr(1)) == next.at(std::stoul(item.substr(0, 1)))++);
}

// Writes for as long as it lives.
class Writer {
  public:
    explicit Writer(TestNode& node) : thread_([this, &node] { write(node.host()); }) {}
    ~Writer() {
        stop_ = true;
        thread_.join();
    }

  private:
    void write(LinkHost& host) const {
        while (!stop_) {
            (void)host.gather(kTarget, as_bytes("item"));
            host.flush();
            std::this_thread::yield();
        }
    }
    std::atomic<bool> stop_{false};
    std::thread thread_;
};

TEST_CASE("streams, members and the host may end while other threads write", "[link]") {
    TestNode one(1);
    const Writer first(one);
    const Writer second(one);
    constexpr uint32_t kStarts = 20;
    for (uint32_t start = 1; start <= kStarts; ++start) {
        TestNode two(2, start);
        introduce(one, two);
        REQUIRE(arrive(two, 100));
        if (start % 3 == 0) one.knows({});
        if (start == kStarts) one.host().stop();
    }
}

}  // namespace
}  // namespace quorate::link
