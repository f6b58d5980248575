#include <deque>
#include <string>
#include <vector>

#include "cluster/worker/flow/mutants.h"
#include "cluster/worker/flow/publish_gate.h"
#include "cluster/worker/flow/queue_budgets.h"
#include "cluster/worker/flow/replica_probe.h"
#include "cluster/worker/flow/trim_plan.h"
#include "proto/base/environment.h"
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

TEST_CASE("The largest holders pay, each with its largest queues, and no more than is short",
          "[G17]") {
    for (uint64_t seed = 1; seed <= 200; ++seed) {
        Random random(seed);
        TrimPlan plan;
        std::vector<std::pair<uint64_t, uint64_t>> queues;
        for (uint64_t left = 1 + random.below(60); left > 0; --left) {
            const auto& [holder, cost] = queues.emplace_back(
                random.below(8), 10'000 + random.below(uint64_t{1} << random.below(32)));
            plan.add(holder, cost);
        }
        const uint64_t keep = plan.holders().sum() / 100 * (10 + random.below(90));
        const uint64_t level = plan.holders().level(keep);
        uint64_t kept = 0;
        for (const auto& [holder, cost] : queues) {
            kept += std::min(cost, plan.allowed(holder, level));
            const uint64_t sum = holder != 0 ? plan.find(holder)->queues.sum() : cost;
            if (sum <= level || cost <= level / queues.size())
                REQUIRE(plan.allowed(holder, level) >= cost);
        }
        REQUIRE(kept <= keep);
        REQUIRE(kept >= keep - keep / 20);
    }
}

TEST_CASE("Near a full disk the ceiling falls in steps, which wait for the space", "[G13]") {
    constexpr uint64_t kUnit = uint64_t{1} << 20U;
    DiskCeiling ceiling;
    const auto level = [&](uint64_t units, uint64_t headroom, int64_t at_ms) {
        return ceiling.update({headroom * kUnit, kUnit}, units * kUnit, GateTime(at_ms));
    };
    CHECK(level(100, 8, 0) == UINT64_MAX);
    CHECK(level(100, 7, 1000) == 97 * kUnit);
    CHECK(level(97, 7, 5000) == 97 * kUnit);
    CHECK(level(97, 0, 7000) == 87 * kUnit);
    CHECK(level(87, 0, 8000) == 87 * kUnit);
    CHECK(level(95, 20, 11'000) == UINT64_MAX);
}

TEST_CASE("No worker trims before all have said how large their queues are", "[G17]") {
    QueueBudgets budgets({1'000'000, UINT64_MAX}, 2);
    TrimRounds& rounds = budgets.rounds();
    CHECK_FALSE(rounds.has_work());
    budgets.change({}, {1'200'000, 0, 600'000, 0, 0});
    CHECK(budgets.pressure() == QueueBudget::Disk);
    const std::vector<Holding> small{{.kind = Holding::Kind::History, .disk = 200'000}};
    const std::vector<Holding> large{{.holder = 1, .disk = 500'000},
                                     {.holder = 1, .disk = 500'000}};
    REQUIRE(rounds.begin(GateTime(0), {}, TrimRounds::Basis::Alone));
    rounds.count(small, 1, 200'000);
    REQUIRE(rounds.finish(GateTime(0)));
    CHECK(TrimRounds::phase_of(rounds.step()) == TrimRounds::Phase::Count);
    rounds.count(large, 2, 1'000'000);
    REQUIRE(rounds.finish(GateTime(0)));
    CHECK(TrimRounds::phase_of(rounds.step()) == TrimRounds::Phase::Cut);
    CHECK(rounds.judge(small).at(0).allowed >= 200'000);
    CHECK(rounds.judge(large).at(0).allowed == 375'000);
}

TEST_CASE("The queues of a tenant are trimmed together, and only those", "[G17]") {
    QueueBudgets budgets({}, 1);
    TrimRounds& rounds = budgets.rounds();
    std::vector<Holding> queues(3);
    for (std::size_t at = 0; at < queues.size(); ++at) {
        queues[at].holder = at < 2 ? 7 : 8;
        queues[at].of_tenant = true;
        queues[at].bytes = 800;
    }
    // What a tenant has when its total is set stays. What a later burst brings does not.
    const bool burst = GENERATE(false, true);
    if (burst) rounds.set_tenant_totals({{7, 1'000, 100}});
    rounds.set_tenant_totals({{7, 1'000, 1'600}});
    REQUIRE(rounds.begin(GateTime(0), {}, TrimRounds::Basis::Alone));
    rounds.add_tenant_totals(queues);
    rounds.count(queues, 3, 2'400);
    REQUIRE(rounds.finish(GateTime(0)));
    const auto verdicts = rounds.judge(queues);
    CHECK(verdicts.at(0).allowed == (burst ? 475 : UINT64_MAX));
    CHECK(verdicts.at(1).allowed == verdicts.at(0).allowed);
    CHECK(verdicts.at(2).allowed == UINT64_MAX);
}

// One worker with one queue, whose trial would have cut. Ends in the phase Count.
void pass_trial(TrimRounds& rounds, GateTime now, const DiskCeiling::Reading& disk = {}) {
    REQUIRE(rounds.begin(now, disk, TrimRounds::Basis::Trial));
    REQUIRE(rounds.finish(now));
    rounds.note_cut();
    REQUIRE(rounds.finish(now));
    REQUIRE(TrimRounds::phase_of(rounds.step()) == TrimRounds::Phase::Probe);
    REQUIRE(rounds.finish(now));
    REQUIRE(rounds.round().basis == TrimRounds::Basis::Proven);
}

// Counts it, and ends the round. Returns what it may keep.
uint64_t allowed_to(TrimRounds& rounds, const Holding& holding, GateTime now) {
    rounds.count({&holding, 1}, 1, holding.disk);
    REQUIRE(rounds.finish(now));
    const uint64_t allowed = rounds.judge({&holding, 1}).at(0).allowed;
    REQUIRE(rounds.finish(now));
    return allowed;
}

TEST_CASE("A trial that finds nothing to cut sends no probes", "[G17]") {
    QueueBudgets budgets({1'000, UINT64_MAX}, 1);
    budgets.change({}, {.disk = 1'200});
    REQUIRE(budgets.rounds().begin(GateTime(0), {}, TrimRounds::Basis::Trial));
    (void)allowed_to(budgets.rounds(), {.disk = 1'200}, GateTime(0));
    CHECK(TrimRounds::phase_of(budgets.rounds().step()) == TrimRounds::Phase::Idle);
}

TEST_CASE("Current replicas are cut only if they exceed the budget by themselves", "[G17]") {
    QueueBudgets budgets({1'000, UINT64_MAX}, 1);
    TrimRounds& rounds = budgets.rounds();
    budgets.change({}, {.disk = 1'600});
    pass_trial(rounds, GateTime(0));
    rounds.note_unproven();
    CHECK(allowed_to(rounds, {.disk = 990}, GateTime(0)) == UINT64_MAX);
    CHECK_FALSE(rounds.begin(GateTime(500), {}, TrimRounds::Basis::Trial));
    pass_trial(rounds, GateTime(1'000));
    CHECK(allowed_to(rounds, {.disk = 1'010}, GateTime(1'000)) == 950);
}

TEST_CASE("A disk that is short while a replica catches up costs no history", "[G13]") {
    constexpr uint64_t kUnit = uint64_t{1} << 20U;
    const DiskCeiling::Reading disk{7 * kUnit, kUnit};
    const Holding history{.kind = Holding::Kind::History, .disk = 100 * kUnit};
    QueueBudgets budgets({}, 1);
    TrimRounds& rounds = budgets.rounds();
    budgets.change({}, {.disk = history.disk, .history_spare = history.disk});
    pass_trial(rounds, GateTime(0), disk);
    rounds.catching_up();
    CHECK(allowed_to(rounds, history, GateTime(0)) == UINT64_MAX);
    CHECK_FALSE(rounds.begin(GateTime(1'000), disk, TrimRounds::Basis::Trial));
    CHECK_FALSE(rounds.begin(GateTime(15'000), disk, TrimRounds::Basis::Trial));
    pass_trial(rounds, GateTime(16'000), disk);
    CHECK(allowed_to(rounds, history, GateTime(16'000)) == 97 * kUnit);
}

constexpr Lane kProbeLane{Incarnation(7), 1, LaneClass::Control};

void apply_probe(ReplicaProbe& probe, uint64_t token, const Lane& lane = kProbeLane) {
    Answer answer;
    answer.lane = lane;
    answer.token = token;
    probe.applied({.disk = 500}, {&answer, 1});
}

bool send_probe(ReplicaProbe& probe, uint64_t token, int64_t at_ms) {
    probe.watch({.disk = 500});
    return probe.ask(kProbeLane, token, GateTime(at_ms));
}

TEST_CASE("Only its own probe proves a replica, which then counts with its least use", "[G17]") {
    const auto floor = [] {
        ReplicaProbe probe;
        REQUIRE(send_probe(probe, 2, 0));
        apply_probe(probe, 1);
        apply_probe(probe, 2, {Incarnation(6), 1, LaneClass::Control});
        probe.applied({.disk = 100}, {});
        CHECK(probe.awaited(GateTime(10)));
        apply_probe(probe, 2);
        CHECK_FALSE(probe.awaited(GateTime(20)));
        REQUIRE(probe.proven());
        return probe.floor(QueueBudget::Disk);
    };
    CHECK(floor() == 100);
    if (!kWithMutants) return;
    flow_mutant = FlowMutant::PeaksAddUp;
    CHECK(floor() != 100);
    flow_mutant = FlowMutant::None;
}

TEST_CASE("A late probe proves nothing, is not repeated, and gives the next more time", "[G17]") {
    ReplicaProbe probe;
    REQUIRE(send_probe(probe, 1, 0));
    CHECK_FALSE(probe.awaited(GateTime(1'001)));
    CHECK_FALSE(send_probe(probe, 2, 2'000));
    apply_probe(probe, 1);
    CHECK_FALSE(probe.awaited(GateTime(3'000)));
    CHECK_FALSE(probe.proven());
    REQUIRE(send_probe(probe, 3, 3'000));
    CHECK(probe.awaited(GateTime(6'000)));
    apply_probe(probe, 3);
    CHECK_FALSE(probe.awaited(GateTime(6'000)));
    CHECK(probe.proven());
    CHECK_FALSE(probe.prompt());
    if (!kWithMutants) return;
    flow_mutant = FlowMutant::ProbeAwaitedAlways;
    CHECK((send_probe(probe, 4, 6'000) && probe.awaited(GateTime(60'000))));
    flow_mutant = FlowMutant::None;
}

TEST_CASE("A snapshot voids a probe, and the next round may send another", "[G17]") {
    ReplicaProbe probe;
    REQUIRE(send_probe(probe, 1, 0));
    probe.replaced();
    apply_probe(probe, 1);
    CHECK_FALSE(probe.awaited(GateTime(10)));
    CHECK_FALSE(probe.proven());
    CHECK(send_probe(probe, 2, 20));
}

TEST_CASE("Buffers that take all they may stay within their pool, and leave room for another",
          "[G17]") {
    MemoryPool pool(1'000'000);
    std::deque<MemoryPool::Account> accounts;
    for (int i = 0; i < 200; ++i)
        accounts.emplace_back(&pool);
    for (MemoryPool::Account& each : accounts) {
        CHECK(each.allowance() >= 1'250);
        for (uint64_t bytes = 0; !each.full(); bytes += 10)
            each.hold(bytes);
    }
    CHECK(pool.used() <= pool.limit());
    accounts.clear();
    CHECK(pool.used() == 0);
}

}  // namespace
}  // namespace quorate::cluster
