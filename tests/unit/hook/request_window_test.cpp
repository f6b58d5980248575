#include "broker/hook/request_window.h"

#include <algorithm>
#include <vector>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using namespace std::chrono_literals;

// The share of a service's capacity that ends in timely answers, when `callers` always have
// requests. It also finishes those that have timed out.
double useful_share(std::size_t callers, std::size_t workers, RequestWindow::Time each) {
    using Time = RequestWindow::Time;
    constexpr Time kTimeout = 2s;
    constexpr Time kRun = 120s;
    struct Caller {
        RequestWindow window{2s};
        std::vector<std::pair<Time, Time>> under_way{};  // sent and answered
    };
    std::vector<Caller> all(callers);
    std::vector<Time> free_at(workers);
    Time useful{0};
    for (Time now{0}; now < kRun; now += 10ms) {
        for (Caller& caller : all) {
            std::erase_if(caller.under_way, [&](const auto& request) {
                if (now - request.first >= kTimeout) {
                    caller.window.on_failure(request.first, now);
                    return true;
                }
                if (request.second > now) return false;
                caller.window.on_answer(request.first, now, true, true);
                useful += each;
                return true;
            });
            while (!caller.window.paused(now) && caller.under_way.size() < caller.window.size()) {
                Time& worker = *std::ranges::min_element(free_at);
                worker = std::max(worker, now) + each;
                caller.under_way.emplace_back(now, worker);
            }
        }
    }
    return static_cast<double>(useful / 1ms) / static_cast<double>(kRun / 1ms) /
           static_cast<double>(workers);
}

TEST_CASE("a service works at its own speed, however slow and however many ask", "[hook]") {
    for (const std::size_t callers : {1U, 3U, 6U}) {
        INFO(callers);
        CHECK(useful_share(callers, 1, 10ms) > 0.9);
        CHECK(useful_share(callers, 1, 50ms) > 0.9);
        CHECK(useful_share(callers, 1, 200ms) > 0.77);
        CHECK(useful_share(callers, 8, 400ms) > 0.9);
        CHECK(useful_share(callers, 64, 1200ms) > 0.77);
    }
}

}  // namespace
}  // namespace quorate::broker
