#include "broker/admin/overview/waiting_problems.h"

#include <chrono>
#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace waiting_problems_test {

using namespace std::chrono_literals;
using Codes = std::vector<std::string>;

struct Watched {
    // Returns the problems after the figures have been the same for so long.
    Codes after(std::chrono::seconds time) {
        for (const auto end = now + time; now < end;) {
            now += 2s;
            figures.commands_ended += ended_per_scan;
            part.Clear();
            add_waiting_problems(judge.judge(now, figures), part);
        }
        Codes codes;
        for (const v1::Problem& each : part.problems())
            codes.push_back(each.code());
        return codes;
    }

    WaitingFigures figures;
    JobFigures& queue = figures.queues["jobs"] = {.name = "jobs", .workers = 0};
    uint64_t ended_per_scan = 0;
    WaitingJudge judge;
    std::chrono::seconds now{0};
    v1::OverviewPart part;
};

TEST_CASE("a queue needs a worker only once jobs have waited for one", "[overview]") {
    Watched seen;
    CHECK(seen.after(1h).empty());
    seen.queue.retrying = 1;
    for (int restart = 0; restart < 3; ++restart) {
        seen.queue.workers = 0;
        CHECK(seen.after(16s).empty());
        seen.queue.workers = 1;
        CHECK(seen.after(2s).empty());
    }
    seen.queue.workers.reset();  // A part of a spread queue does not know them.
    CHECK(seen.after(1min).empty());
    seen.queue.workers = 0;
    CHECK(seen.after(22s) == Codes{"queue_without_workers"});
}

TEST_CASE("a backlog is old after 30 minutes or half of its maximum age", "[overview]") {
    Watched seen;
    seen.queue = {.name = "jobs", .tenant = "acme", .waiting = 1, .oldest = 5h, .workers = 1};
    CHECK(seen.after(10s).empty());  // It may just have been redriven.
    REQUIRE(seen.after(12s) == Codes{"queue_backlog_old"});
    CHECK(seen.part.problems(0).text() ==
          "Queue jobs of tenant acme has a job that is 5 hours old.");
    seen.queue.oldest = 29min;
    CHECK(seen.after(2s).empty());
    seen.queue.max_age = 58min;
    CHECK(seen.after(2s) == Codes{"queue_backlog_old"});
    seen.queue.max_age = 10s;
    seen.queue.oldest = 9s;
    CHECK(seen.after(2s).empty());
}

TEST_CASE("expired jobs are a problem for five minutes", "[overview]") {
    Watched seen;
    seen.queue.expired = 3;
    CHECK(seen.after(5min) == Codes{"queue_jobs_expired"});
    CHECK(seen.after(2s).empty());
    seen.queue.expired = 4;
    CHECK(seen.after(2s) == Codes{"queue_jobs_expired"});
}

TEST_CASE("many queues with dead letters hide no worse problem", "[overview]") {
    Watched seen;
    for (int number = 0; number < 30; ++number)
        seen.figures.queues[std::to_string(number)] = {.name = "q", .dead = 1};
    seen.queue.stray_workers = 1;
    seen.figures.delayed_fill = 0.7;
    const Codes codes = seen.after(22s);
    REQUIRE(codes.size() == kWaitingProblemsMax + 1);
    CHECK(codes.front() == "queue_filter_differs");
    CHECK(codes.back() == "delayed_filling");
}

TEST_CASE("many open commands are no pile while they turn over", "[overview]") {
    Watched seen;
    seen.figures.commands_open = 5000;
    seen.ended_per_scan = 1000;
    for (int scan = 0; scan < 30; ++scan)
        CHECK(seen.after(2s).empty());
    seen.ended_per_scan = 10;
    CHECK(seen.after(30s) == Codes{"commands_piling_up"});
    seen.figures.commands_open = 999;
    CHECK(seen.after(2s).empty());
}

TEST_CASE("a burst of delayed messages may be late, but none may be stuck", "[overview]") {
    Watched seen;
    seen.figures.delayed_overdue = 2min;
    CHECK(seen.after(2s).empty());
    seen.figures.delayed_stuck = 20s;
    CHECK(seen.after(2s) == Codes{"delayed_overdue"});
    seen.figures.delayed_denied = 1;
    CHECK(seen.after(2s) == Codes{"delayed_denied"});
}

}  // namespace waiting_problems_test
}  // namespace quorate::broker
