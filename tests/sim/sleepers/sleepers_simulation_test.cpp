#include "cluster/mutants.h"
#include "tests/sim/sleepers/sleeper_world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::sleepers {
namespace {

using cluster::RuleMutant;

bool noticed(bool answers_early) {
    constexpr uint64_t kSeedsMax = 40;
    SleeperWorld::Counts counts;
    for (uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
        if (!SleeperWorld(seed, counts, answers_early).run().empty()) return true;
    }
    return false;
}

TEST_CASE("no crash or election breaks a promise to a sleeping client", "[R-11]") {
    SleeperWorld::Counts counts;
    for (uint64_t seed = 1; seed <= test::rounds(40); ++seed) {
        INFO("seed " << seed);
        const std::string violation = SleeperWorld(seed, counts).run();
        INFO(violation);
        REQUIRE(violation.empty());
    }
    CHECK(counts.elections > 100);
    CHECK(counts.wakes > 100);
    CHECK(counts.wakes_taken_over > 10);
    CHECK(counts.crashes_while_woken > 10);
    CHECK(counts.sleeps_run_out > 10);
    CHECK(counts.topics_refused > 10);
    CHECK(counts.queued_qos0 > 100);
    CHECK(counts.associations_freed > 100);
}

MUTANT_CASE("sleeping clients notice what breaks their promises", "[R-11][mutants]") {
    CHECK(noticed(true));
    for (const RuleMutant mutant :
         {RuleMutant::TopicIdsNotLoaded, RuleMutant::TopicIdReused,
          RuleMutant::RefusedTopicRepeated, RuleMutant::GatewayEpochIgnored,
          RuleMutant::WokenWillAtNodeDown, RuleMutant::WakeWithoutSleep, RuleMutant::WillAtSleep,
          RuleMutant::SleepTimerNotLoaded, RuleMutant::SleeperLosesQos0,
          RuleMutant::PromotedByState, RuleMutant::NotesNotLoaded,
          RuleMutant::AssociationNotLoaded}) {
        INFO("mutant " << static_cast<int>(mutant));
        cluster::rule_mutant = mutant;
        CHECK(noticed(false));
        cluster::rule_mutant = RuleMutant::None;
    }
}

}  // namespace
}  // namespace quorate::sim::sleepers
