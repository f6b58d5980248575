#include "broker/frontend/open_jobs.h"

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using Blame = cluster::JobFailure::Cause;
using Blamed = std::vector<OpenJobs::Failed>;

constexpr LoopTime kJobsBegin{100'000};

OpenJobs::Job job_named(uint64_t name, bool suspect = false) {
    return {name, 7, 1'000, suspect};
}

OpenJobs with_jobs(uint64_t count) {
    OpenJobs jobs;
    for (uint64_t name = 1; name <= count; ++name)
        jobs.sent(job_named(name), kJobsBegin);
    return jobs;
}

TEST_CASE("The time behind a worker's other jobs does not count", "[G18]") {
    OpenJobs jobs = with_jobs(20);
    LoopTime now = kJobsBegin;
    for (uint64_t name = 1; name <= 20; ++name) {
        now += LoopTime(999);
        CHECK(jobs.take_overdue(now).empty());
        CHECK(jobs.settle(name, true, now) == OpenJobs::Found::Open);
    }
}

TEST_CASE("Of a hung worker's jobs only the oldest is charged", "[G18]") {
    OpenJobs jobs = with_jobs(3);
    CHECK(jobs.take_overdue(kJobsBegin + LoopTime(1'000)) ==
          Blamed{{1, Blame::TimedOut}, {2, Blame::Stalled}, {3, Blame::Stalled}});
    CHECK(jobs.load().prefetch(0, 100) == cluster::WorkerLoad::kPrefetchStalled);
    CHECK(jobs.load().prefetch(0, 3) == 0);

    jobs.sent(job_named(4), kJobsBegin + LoopTime(1'100));
    for (uint64_t name = 1; name <= 3; ++name) {
        CHECK(jobs.admits(job_named(5), 0) == (name == 1));
        CHECK(jobs.settle(name, true, kJobsBegin + LoopTime(1'500)) == OpenJobs::Found::Overdue);
    }
    CHECK(jobs.load().prefetch(0, 100) == cluster::WorkerLoad::kPrefetchMin);
    CHECK(jobs.take_overdue(kJobsBegin + LoopTime(2'499)).empty());
    CHECK(jobs.take_overdue(kJobsBegin + LoopTime(2'500)) == Blamed{{4, Blame::TimedOut}});
}

TEST_CASE("A job behind a stale one is charged only after a long silence", "[G18]") {
    OpenJobs jobs = with_jobs(1);
    LoopTime now = kJobsBegin + LoopTime(1'000);
    REQUIRE(jobs.take_overdue(now).size() == 1);
    for (uint64_t name = 2; name <= 5; ++name) {
        jobs.sent({name, 7, 1'000, false, name != 4}, now);
        now += LoopTime(1'000);
        CHECK(jobs.take_overdue(now) ==
              Blamed{{name, name < 5 ? Blame::Stalled : Blame::TimedOut}});
    }
    jobs.sent(job_named(6), now);
    CHECK(jobs.take_all(true) == Blamed{{6, Blame::Suspected}});
}

TEST_CASE("A serial worker's second slow job charges no job that waits behind it", "[G18]") {
    OpenJobs jobs = with_jobs(2);
    REQUIRE(jobs.take_overdue(kJobsBegin + LoopTime(1'000)).size() == 2);
    jobs.sent({3, 7, 1'000, false, true}, kJobsBegin + LoopTime(1'000));
    jobs.settle(1, true, kJobsBegin + LoopTime(1'500));
    CHECK(jobs.take_overdue(kJobsBegin + LoopTime(2'500)) == Blamed{{3, Blame::Stalled}});
    CHECK_FALSE(jobs.admits(job_named(4), 0));
    // It may never answer these two.
    CHECK(jobs.take_overdue(kJobsBegin + LoopTime(5'500)).empty());
    CHECK(jobs.admits(job_named(4), 0));
}

TEST_CASE("A parallel worker's other answers do not extend the time of a job that hangs", "[G18]") {
    OpenJobs jobs = with_jobs(5);
    jobs.settle(3, true, kJobsBegin + LoopTime(100));
    jobs.settle(4, true, kJobsBegin + LoopTime(900));
    CHECK(jobs.take_overdue(kJobsBegin + LoopTime(1'000)) ==
          Blamed{{1, Blame::TimedOut}, {2, Blame::TimedOut}});
    CHECK_FALSE(jobs.load().stalled);
    CHECK(jobs.size() == 1);
}

TEST_CASE("A crash is charged only to a job that was alone", "[G18]") {
    CHECK(with_jobs(1).take_all(true) == Blamed{{1, Blame::Crashed}});
    CHECK(with_jobs(1).take_all(false) == Blamed{{1, Blame::Unsent}});
    CHECK(with_jobs(2).take_all(true) == Blamed{{1, Blame::Suspected}, {2, Blame::Suspected}});
}

TEST_CASE("A suspect is sent alone", "[G18]") {
    OpenJobs jobs = with_jobs(1);
    CHECK_FALSE(jobs.admits(job_named(2, true), 0));
    jobs.settle(1, true, kJobsBegin);
    REQUIRE(jobs.admits(job_named(2, true), 0));
    jobs.sent(job_named(2, true), kJobsBegin);
    CHECK_FALSE(jobs.admits(job_named(3), 0));
    jobs.settle(2, true, kJobsBegin);
    CHECK(jobs.admits(job_named(3), 0));
}

TEST_CASE("A worker earns a larger prefetch, unless the queue fixes it", "[G18]") {
    OpenJobs jobs = with_jobs(20);
    CHECK_FALSE(jobs.admits(job_named(21), 0));
    CHECK(jobs.admits(job_named(21), 21));
    CHECK(jobs.admits({21, 8}, 0));
    for (uint64_t name = 21; name < 1'000; ++name) {
        jobs.settle(name - 20, true, kJobsBegin);
        jobs.sent(job_named(name), kJobsBegin);
    }
    CHECK(jobs.load().prefetch(0, UINT16_MAX) == 1'280);
    CHECK(jobs.load().prefetch(3, UINT16_MAX) == 3);
    (void)jobs.take_overdue(kJobsBegin + LoopTime(3'000));
    CHECK(jobs.load().earned == cluster::WorkerLoad::kPrefetchMin);
}

}  // namespace
}  // namespace quorate::broker
