#include "broker/connector/republish/mutants.h"
#include "cluster/mutants.h"
#include "tests/sim/republish/rule_world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::republish {
namespace {

bool some_seed_fails() {
    constexpr uint64_t kSeedsMax = 60;
    RuleWorld::Counts counts;
    for (uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
        if (!RuleWorld(seed, counts).run().empty()) return true;
    }
    return false;
}

TEST_CASE("each input gives all its outputs or one dead letter, once and in order", "[R-15]") {
    RuleWorld::Counts counts;
    for (uint64_t seed = 1; seed <= test::rounds(40); ++seed) {
        INFO("seed " << seed);
        const std::string violation = RuleWorld(seed, counts).run();
        INFO(violation);
        REQUIRE(violation.empty());
    }
    if (!test::kWhole) return;
    CHECK(counts.outputs > 3000);
    CHECK(counts.letters > 200);
    CHECK(counts.lost_answers > 200);
    CHECK(counts.lost_refusals > 20);
    CHECK(counts.stale > 20);
    CHECK(counts.gone > 20);
}

MUTANT_CASE("the subscriber notices what breaks Forward", "[R-15][mutants]") {
    using enum cluster::RuleMutant;
    for (const auto mutant :
         {ForwardWithoutOutputs, ForwardOfOldEpoch, ForwardRepeatApplied, ForwardFillsOutbox}) {
        INFO("mutant " << static_cast<int>(mutant));
        cluster::rule_mutant = mutant;
        CHECK(some_seed_fails());
    }
    cluster::rule_mutant = None;
}

MUTANT_CASE("the subscriber notices what breaks the pump", "[R-15][mutants]") {
    using enum connector::PumpMutant;
    for (const auto mutant : {TwoInFlight, PastDeadLetter, GoneCountsAsDone}) {
        INFO("mutant " << static_cast<int>(mutant));
        connector::pump_mutant = mutant;
        CHECK(some_seed_fails());
    }
    connector::pump_mutant = None;
}

}  // namespace
}  // namespace quorate::sim::republish
