#include <utility>

#include "cluster/mutants.h"
#include "tests/sim/history/history_world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::histories {
namespace {

TEST_CASE("a history has no holes, and counts what it deletes", "[R-16][M17]") {
    HistoryWorld::Counts counts;
    for (uint64_t seed = 1; seed <= test::rounds(30); ++seed) {
        INFO("seed " << seed);
        const std::string violation = HistoryWorld(seed, counts).run();
        INFO(violation);
        REQUIRE(violation.empty());
    }
    CHECK(counts.messages_read > 1000);
    for (const uint64_t count :
         {counts.gone, counts.overtaken, counts.stale_reads, counts.snapshots, counts.dropped_age,
          counts.dropped_bytes, counts.dropped_budget, counts.dropped_purged})
        CHECK(count > (test::kWhole ? 20U : 0U));
}

MUTANT_CASE("the checks of a history notice each mutant", "[R-16][mutants]") {
    using enum cluster::RuleMutant;
    constexpr uint64_t kSeedsMax = 40;
    for (const auto& [mutant, expected] :
         {std::pair{HistoryAgeByWallTime, "M17: a message is deleted for its age"},
          {HistorySkipsDeleted, "M17: a read passes over"},
          {HistoryCutNotLoaded, "R4: replicas differ"},
          {SmallHolderPays, "M17: a queue gives way"}}) {
        INFO("mutant " << static_cast<int>(mutant));
        cluster::rule_mutant = mutant;
        HistoryWorld::Counts counts;
        bool noticed = false;
        for (uint64_t seed = 1; seed <= kSeedsMax && !noticed; ++seed)
            noticed = HistoryWorld(seed, counts).run().starts_with(expected);
        cluster::rule_mutant = None;
        CHECK(noticed);
    }
}

}  // namespace
}  // namespace quorate::sim::histories
