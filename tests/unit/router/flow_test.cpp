#include <string>
#include <vector>

#include "cluster/worker/flow/publish_gate.h"
#include "cluster/worker/flow/queue_budgets.h"
#include "cluster/worker/flow/trim_plan.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using GateTime = std::chrono::milliseconds;

// How many commands pass now; they have to come in the order of their numbers.
uint64_t pass_gate(PublishGate& gate, int64_t now_ms, uint64_t& next_number) {
    uint64_t passed = 0;
    for (; const auto command = gate.next(GateTime(now_ms)); ++passed)
        REQUIRE(*command == std::to_string(next_number++));
    return passed;
}

TEST_CASE("While a subscriber waits, publishes pass as fast as it acknowledges", "[G11]") {
    PublishGate gate;
    CHECK(gate.open());
    gate.subscriber_waits(GateTime(0), 1024);
    uint64_t next_number = 0;
    for (uint64_t i = 0; i < 20'000; ++i)
        next_number += gate.admit(std::to_string(i)) ? 1U : 0U;
    CHECK(next_number == 1024);
    CHECK(pass_gate(gate, 10, next_number) == 0);
    gate.acknowledged(1024);
    CHECK(pass_gate(gate, 20, next_number) == 960);
    gate.acknowledged(1024);
    CHECK(pass_gate(gate, 50, next_number) == 960);

    SECTION("a minimum passes in each period without acknowledgements") {
        CHECK(pass_gate(gate, 100, next_number) == 1024);
    }
    SECTION("all passes when no subscriber has waited for a while") {
        (void)pass_gate(gate, 250, next_number);
        CHECK(next_number == 20'000);
        CHECK(gate.open());
    }
}

TEST_CASE("Offline queues are cut first, the largest first, down to their floor", "[G11]") {
    const std::vector<QueueCost> queues{
        {1'000'000, 100'000}, {600'000, 100'000}, {50'000, 50'000}, {800'000, 800'000}};
    QueueCensus census;
    for (const QueueCost& queue : queues)
        census.add(queue);
    CHECK(census.total() == 2'450'000);
    const auto kept = [&](uint64_t excess) {
        std::vector<uint64_t> allowed;
        uint64_t freed = 0;
        for (const QueueCost& queue : queues) {
            allowed.push_back(census.plan(excess).allowed(queue));
            freed += queue.cost - allowed.back();
        }
        CHECK(freed >= excess);
        CHECK(freed <= excess + 100'000);
        return allowed;
    };
    CHECK(kept(0)[0] == 1'000'000);
    CHECK(kept(300'000)[1] == 600'000);
    const std::vector<uint64_t> both = kept(1'000'000);
    CHECK(both[0] == both[1]);
    CHECK(both[3] == 800'000);
    const std::vector<uint64_t> all = kept(1'700'000);
    CHECK(all[0] == 100'000);
    CHECK(all[2] == 50'000);
    CHECK(all[3] <= 500'000);
}

TEST_CASE("A spread group ranks as one queue, so no smaller one is trimmed for it", "[G11]") {
    const OfflineQueue part{5'000'000, 40'000, 400'000};
    const QueueCost session = OfflineQueue{12'000'000, 300'000, 3'000'000}.with_floor();
    QueueCensus census;
    census.add(session);
    for (int worker = 0; worker < 4; ++worker) {
        QueueCensus own;
        for (int shard = 0; shard < 4; ++shard)
            own.add("large/t", part);
        own.add("small/t", {1'000, 8, 80});
        census.add(own);
    }
    CHECK(census.total() == 92'004'000);
    const TrimPlan plan = census.plan(8'000'000);
    CHECK(plan.allowed(session) == session.cost);
    CHECK(plan.allowed("small/t", 1'000) == 1'000);
    CHECK(plan.allowed("large/t", part.cost) <= 4'500'000);
    CHECK(plan.allowed("large/t", part.cost) >= 4'000'000);
}

TEST_CASE("The largest history gives way to the budget, and no queue does", "[G13]") {
    QueueBudgets budgets({1'000'000, UINT64_MAX}, 2);
    budgets.change({}, {.disk = 1'100'000, .history_spare = 800'000});
    CHECK(budgets.used(QueueBudget::Disk) == 1'100'000);
    CHECK_FALSE(budgets.exceeded());
    CHECK(budgets.history_level({0, {100'000}}) == 550'000);
    CHECK(budgets.history_level({1, {400'000, 300'000}}) == 275'000);
    budgets.change({}, {.disk = 800'000});
    CHECK(budgets.exceeded() == QueueBudget::Disk);
    CHECK(budgets.history_level({0, {100'000}}) == 0);
}

TEST_CASE("Near a full disk a history is cut in steps, which wait for the space", "[G13]") {
    constexpr uint64_t kUnit = uint64_t{1} << 20U;
    HistoryBudget budget(1);
    const auto level = [&](uint64_t units, uint64_t headroom, int64_t at_ms) {
        return budget.level({0, {units * kUnit}, headroom * kUnit, kUnit, GateTime(at_ms)},
                            units * kUnit, 0);
    };
    CHECK(level(100, 8, 0) == UINT64_MAX);
    CHECK(level(100, 7, 1000) == 97 * kUnit);
    CHECK(level(97, 7, 5000) == UINT64_MAX);
    CHECK(level(98, 7, 6000) == 97 * kUnit);
    CHECK(level(97, 0, 7000) == 87 * kUnit);
    CHECK(level(87, 0, 8000) == UINT64_MAX);
    CHECK(level(95, 20, 11'000) == UINT64_MAX);
}

TEST_CASE("No worker trims before all have said how large their queues are", "[G11]") {
    QueueBudgets budgets({1'000'000, UINT64_MAX}, 2);
    budgets.change({}, {1'200'000, 0, 600'000, 0, 0});
    CHECK(budgets.exceeded() == QueueBudget::Disk);
    CHECK(budgets.pressure() == QueueBudget::Disk);
    const QueueCost small{200'000, 0};
    const QueueCost large{1'000'000, 0};
    QueueCensus first;
    QueueCensus second;
    first.add(small);
    second.add(large);
    CHECK(!budgets.plan(0, QueueBudget::Disk, first, GateTime(0)));
    const TrimPlan plan =
        budgets.plan(1, QueueBudget::Disk, second, GateTime(100)).value_or(TrimPlan{});
    CHECK(plan.allowed(small) == small.cost);
    CHECK(plan.allowed(large) <= 750'000);
    CHECK(!budgets.plan(1, QueueBudget::Disk, second, GateTime(5000)));
}

}  // namespace
}  // namespace quorate::cluster
