#include <chrono>
#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/overview/backlog_problems.h"
#include "broker/admin/overview/fill_forecast.h"
#include "broker/admin/overview/node_problems.h"
#include "broker/admin/queues/queue_views.h"
#include "tests/unit/admin/fake_target.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace backlog_test {

using namespace std::chrono_literals;
using Kind = Backlog::Kind;
using Lines = std::vector<std::string>;

struct Filling {
    // Changes the use by `step` every second.
    void run(std::chrono::seconds time, int64_t step) {
        for (const auto end = now + time; now < end;) {
            used += step;
            forecast.record(++now, static_cast<uint64_t>(used));
        }
    }

    FillForecast forecast;
    std::chrono::seconds now{1000};
    int64_t used = 0;
};

TEST_CASE("a backlog that begins after hours of calm is forecast by its own rate", "[overview]") {
    for (const int64_t calm : {0, 5000}) {
        Filling queue;
        queue.used = calm;
        queue.run(2h + 1s, 0);
        CHECK_FALSE(queue.forecast.full_in(100'000));
        queue.run(100s, 10);
        const auto left = queue.forecast.full_in(static_cast<uint64_t>(calm) + 37'000);
        REQUIRE(left);
        CHECK(*left >= 1h);
        CHECK(*left <= 66min);
    }
}

TEST_CASE("there is no forecast too early, at the limit, or once the growth ends", "[overview]") {
    Filling queue;
    CHECK_FALSE(queue.forecast.full_in(1000));
    queue.run(10s, 10);
    CHECK_FALSE(queue.forecast.full_in(1000));
    queue.run(10s, 10);
    CHECK(queue.forecast.full_in(1000) == 80s);
    CHECK_FALSE(queue.forecast.full_in(200));
    CHECK(queue.forecast.full_in(UINT64_MAX) == std::chrono::days(365));
    queue.run(70s, GENERATE(0, -1));
    CHECK_FALSE(queue.forecast.full_in(1000));
}

Backlog holding(Kind kind, uint64_t messages, std::optional<std::chrono::seconds> full_in = {}) {
    return {.kind = kind,
            .name = "jobs",
            .messages = messages,
            .bytes = 10 * messages,
            .messages_max = 100,
            .bytes_max = 10'000,
            .full_in = full_in};
}

Lines problems_of(const std::vector<Backlog>& backlogs) {
    v1::OverviewPart part;
    add_backlog_problems(backlogs, part);
    Lines out;
    for (const v1::Problem& each : part.problems())
        out.push_back(each.severity() + " " + each.code() + ": " + each.text());
    return out;
}

TEST_CASE("a backlog is a warning when it is nearly full or soon will be", "[overview]") {
    CHECK(problems_of({holding(Kind::Queue, 80), holding(Kind::Queue, 80, 6h),
                       holding(Kind::Queue, 25, 1s)})
              .empty());
    CHECK(problems_of({holding(Kind::Queue, 81)}) ==
          Lines{"warning queue_filling: Queue jobs is 81% full."});
    CHECK(problems_of({holding(Kind::Connector, 26, 5h)}) ==
          Lines{"warning connector_queue_filling: The queue of connector jobs is 26% full; at the "
                "present growth, the room lasts about 5 hours."});
    CHECK(problems_of({holding(Kind::QueueDeadLetters, 90, 72h)}) ==
          Lines{"warning queue_dead_letters_filling: The dead-letter queue of queue jobs is 90% "
                "full; at the present growth, the room lasts about 3 days."});
}

TEST_CASE("a backlog is critical once it refuses, whatever stops it", "[overview]") {
    Backlog letters = holding(Kind::ConnectorDeadLetters, 100);
    CHECK(problems_of({letters}).at(0).starts_with("critical connector_dead_letters_full"));
    letters.drops = true;
    CHECK(problems_of({letters}).at(0).starts_with("warning connector_dead_letters_filling"));
    Backlog queue = holding(Kind::Queue, 3);
    queue.bytes = 7500;
    CHECK_FALSE(queue.refuses());
    queue.bytes = 7600;
    CHECK(problems_of({queue}) ==
          Lines{"critical queue_full: Queue jobs is full and takes no more messages."});
    queue.bytes = 30;
    queue.capped = true;
    CHECK(problems_of({queue}).at(0).ends_with("because of a budget or a quota."));
}

TEST_CASE("an old policy is critical, with the command that ends it", "[overview]") {
    Backlog queue = holding(Kind::Queue, 0);
    Backlog connector = holding(Kind::Connector, 0);
    queue.tenant = "acme";
    queue.keeps_old_policy = connector.keeps_old_policy = true;
    v1::OverviewPart part;
    add_backlog_problems(std::vector{queue, connector}, part);
    REQUIRE(part.problems_size() == 2);
    CHECK(part.problems(0).severity() == "critical");
    CHECK(part.problems(0).advice().contains(
        "`quoratectl queue set jobs --tenant acme --full pace`"));
    CHECK(part.problems(1).severity() == "critical");
    CHECK(part.problems(1).code() == "connector_keeps_old_policy");
    CHECK(part.problems(1).connector() == "jobs");
}

TEST_CASE("the most urgent backlogs are listed, and one partition of a connector", "[overview]") {
    std::vector<Backlog> all;
    all.reserve(33);
    for (uint32_t number = 0; number < 30; ++number)
        all.emplace_back(holding(Kind::Queue, 85)).name = std::to_string(number);
    for (uint32_t number = 0; number < 3; ++number) {
        Backlog& added = all.emplace_back(holding(Kind::Connector, 50, 1min * (3 - number)));
        added.partition = number;
        added.partitions = 3;
    }
    all[29].messages = 100;
    const Lines found = problems_of(all);
    REQUIRE(found.size() == kBacklogProblemsMax);
    CHECK(found[0].contains("Queue 29 is full"));
    CHECK(found[1].contains("jobs (partition 2) is 50% full"));
    CHECK(found[2].contains("Queue 0 is 85% full"));
}

TEST_CASE("refusals and losses are counted over five minutes, and are critical", "[overview]") {
    NodeCondition node;
    node.recent = RecentEvents().recent({.queue_refusals = 1, .budget_refusals = 2, .lost = 3});
    v1::OverviewPart part;
    add_node_problems(node, part);
    REQUIRE(part.problems_size() == 3);
    CHECK(part.problems(0).text().contains("lost 3 messages"));
    CHECK(part.problems(1).text().contains("refused 2 messages"));
    CHECK(part.problems(2).text().contains("refused 1 message "));
    for (const v1::Problem& each : part.problems())
        CHECK(each.severity() == "critical");
}

TEST_CASE("a named policy is stored as chosen once every node can read that", "[admin]") {
    FakeTarget fake;
    v1::DeclaredQueuePutRequest request;
    request.set_name("jobs");
    request.set_filter("jobs/#");
    const auto wanted = [&] { return wanted_queue(fake.target(), request, nullptr, {}).value(); };
    const std::string plain = "1 1000000 1073741824 3 0 0 0 jobs/#";
    CHECK(wanted().text() == "3 1000000 1073741824 3 0 0 0 0 1 jobs/#");
    request.mutable_settings()->set_full("pace");
    const cluster::QueueRecord chosen = wanted();
    CHECK(chosen.settings.chosen);
    CHECK(chosen.text() == "3 1000000 1073741824 3 0 0 0 1 1 jobs/#");
    CHECK(cluster::QueueRecord::parse(chosen.key(), chosen.text()) == chosen);
    CHECK_FALSE(cluster::QueueRecord::parse(chosen.key(), "3" + plain.substr(1)));
    fake.has_features = false;
    CHECK(wanted().text() == plain);
}

}  // namespace backlog_test
}  // namespace quorate::broker
