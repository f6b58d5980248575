#include "cluster/mutants.h"
#include "tests/sim/dead_letters/letter_world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::letters {
namespace {

using cluster::RuleMutant;

TEST_CASE("no crash or election loses or repeats a redriven message", "[R-12]") {
    LetterWorld::Counts counts;
    for (uint64_t seed = 1; seed <= test::rounds(20); ++seed) {
        INFO("seed " << seed);
        const std::string violation = LetterWorld(seed, counts).run();
        INFO(violation);
        REQUIRE(violation.empty());
    }
    if (!test::kWhole) return;
    CHECK(counts.redriven > 100);
    CHECK(counts.dropped > 10);
    CHECK(counts.purged > 10);
    CHECK(counts.repeats > 100);
    CHECK(counts.crashes_before_ack > 10);
}

MUTANT_CASE("the far side notices what breaks the rule of dead letters", "[R-12][mutants]") {
    constexpr uint64_t kSeedsMax = 40;
    for (const RuleMutant mutant : {RuleMutant::LetterRedelivered, RuleMutant::RedriveBesideQueued,
                                    RuleMutant::RedriveByRejection}) {
        INFO("mutant " << static_cast<int>(mutant));
        cluster::rule_mutant = mutant;
        LetterWorld::Counts counts;
        bool noticed = false;
        for (uint64_t seed = 1; seed <= kSeedsMax && !noticed; ++seed)
            noticed = !LetterWorld(seed, counts).run().empty();
        cluster::rule_mutant = RuleMutant::None;
        CHECK(noticed);
    }
}

}  // namespace
}  // namespace quorate::sim::letters
