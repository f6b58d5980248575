#include <array>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "tests/sim/whole/simulation.h"
#include "tests/unit/catch.h"

using namespace quorate;
using namespace quorate::sim::whole;

TEST_CASE("the checker of G11 notices a server that drops in silence, or never paces",
          "[G11][mutants]") {
    const auto violation_with = [](FlowMistake mistake) {
        Plan plan;
        plan.seconds = 2;
        plan.flow = true;
        plan.flow_mistake = mistake;
        return simulate(plan).violation;
    };
    CHECK(violation_with(FlowMistake::None).empty());
    CHECK(violation_with(FlowMistake::DropsWhileConnected).starts_with("G11: a hung subscriber"));
    CHECK(violation_with(FlowMistake::NeverPaces)
              .starts_with("G11: a subscriber that makes progress"));
}

TEST_CASE("the checkers of a backlog run notice each known mistake", "[M14][M15][mutants]") {
    using enum BacklogMistake;
    constexpr uint64_t kSeedsMax = 30;
    for (const auto& [mistake, expected] : {
             std::pair{GroupLosesOne, "M14: lost: $share"},
             {GroupRepeatsOne, "M2: $share"},
             {StuckReaderStopsAll, "M14: stalled"},
             {Reordered, "M3:"},
             {WillsLost, "M14: lost: bystanders"},
             {DropsUncounted, "M14: uncounted"},
             {LiveBeforeReplay, "M15: replayed after"},
             {ReplaySkipsOne, "M15: neither"},
             {ReplayedAndLive, "M15: replayed and"},
         }) {
        bool noticed = false;
        for (uint64_t seed = 1; !noticed && seed <= kSeedsMax; ++seed) {
            Plan plan = draw_backlog_plan(seed);
            plan.backlog_mistake = mistake;
            noticed = simulate(plan).violation.starts_with(expected) &&
                      !simulate(draw_backlog_plan(seed)).violation.starts_with(expected);
        }
        INFO(expected);
        CHECK(noticed);
    }
}

// In this run, a hung member of a spread group is refused messages while its output is full.
TEST_CASE("a member that only reads its socket gets no second window", "[M14]") {
    CHECK(simulate(draw_backlog_plan(870862)).violation == "");
}

TEST_CASE("a retained write that a full disk refused is not written after a fail-over", "[M5]") {
    for (uint64_t seed = 1; seed <= 6; ++seed) {
        Plan plan;
        plan.seed = seed;
        plan.seconds = 1;
        plan.full_disk = true;
        INFO(seed);
        CHECK(simulate(plan).violation == "");
    }
}

TEST_CASE("shards with old rules migrate through crashes, and deliver what they hold",
          "[M1][upgrade]") {
    constexpr auto kOldRules = static_cast<uint64_t>(cluster::kFloorShardRules);
    Counts counts;
    for (uint64_t seed = 1; seed <= 2 * kOldRules; ++seed) {
        Plan plan;
        plan.seed = seed;
        plan.seconds = 6;
        plan.shards = 3;
        plan.old_rules = static_cast<cluster::ShardRules>(seed % kOldRules);
        const Outcome outcome = simulate(plan);
        INFO(seed);
        CHECK(outcome.violation == "");
        CHECK(outcome.counts[Count::LegaciesDelivered] == 2);
        counts.add(outcome.counts);
    }
    CHECK(counts[Count::MigrationCrashes] > 2 * kOldRules);
}

TEST_CASE("six nodes in three zones deliver everything while a zone is lost", "[M1][zones]") {
    for (uint64_t seed = 1; seed <= 6; ++seed) {
        Plan plan;
        plan.seed = seed;
        plan.seconds = 6;
        plan.nodes = 6;
        plan.shards = 8;
        plan.zones = 3;
        plan.zone_lost = true;
        if (seed % 2 == 0) plan.break_every_us = kSecond_us;
        INFO(seed);
        CHECK(simulate(plan).violation == "");
    }
}

TEST_CASE("the parts of spread groups take, refuse and return messages, and lose none",
          "[M14][R-13]") {
    Counts counts;
    const auto covered = [&counts] {
        return counts[Count::PartTook] > 0 && counts[Count::PartRefused] > 0 &&
               counts[Count::PartStalled] > 0 && counts[Count::PartAsked] > 0 &&
               counts[Count::PickRuns] > 0;
    };
    for (uint64_t seed = 1; seed <= 60 && !covered(); ++seed) {
        const Plan plan = draw_backlog_plan(seed);
        if (plan.limits.spread_period_ms == 0) continue;
        const Outcome outcome = simulate(plan);
        INFO(seed);
        CHECK(outcome.violation == "");
        counts.add(outcome.counts);
    }
    CHECK(covered());
}

TEST_CASE("a run of a whole cluster is the same each time") {
    for (const uint64_t seed : {2U, 7U, 14U}) {  // the last has large messages
        const Plan plan = draw_plan(seed, 10);
        const Outcome first = simulate(plan);
        CHECK(first.violation == "");
        CHECK(first.trace_hash == simulate(plan).trace_hash);
    }
}

TEST_CASE("each known mistake of a server is noticed by the checker that is there for it",
          "[mutants]") {
    constexpr uint64_t kSeedsMax = 30;
    // In the order of Mistake.
    constexpr std::array<const char*, kMistakes> kCheckers = {"",
                                                              "M2:",
                                                              "M1:",
                                                              "M3:",
                                                              "M5:",
                                                              "M6:",
                                                              "M4:",
                                                              "M1:",
                                                              "M7:",
                                                              "M6:",
                                                              "M10:",
                                                              "M2:",
                                                              "M1:",
                                                              "M12: acknowledged",
                                                              "M12: QoS 0",
                                                              "M12: a will",
                                                              "M13:",
                                                              "M9: a queue",
                                                              "M9: a retained",
                                                              "M9: a live",
                                                              "M9: a member",
                                                              "M9: a publish",
                                                              "M9: a will",
                                                              "M9:",
                                                              "M2: other bytes"};
    for (uint32_t i = 1; i < kMistakes; ++i) {
        const auto mistake = static_cast<Mistake>(i);
        std::string violation;
        uint64_t seed = 0;
        while (!violation.starts_with(kCheckers[i]) && ++seed <= kSeedsMax)
            violation = simulate(draw_plan(seed, 20, mistake)).violation;
        INFO(to_string(mistake));
        CHECK(violation.starts_with(kCheckers[i]));
        fmt::print("{}: after {} seeds: {}\n", to_string(mistake), seed, violation);
    }
}
