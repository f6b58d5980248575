#include "cluster/mutants.h"
#include "tests/sim/events/event_world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::events {
namespace {

TEST_CASE("no crash, election or step of the clock breaks the order of events", "[R-14][M16]") {
    std::map<std::string, uint64_t> counts;
    for (uint64_t seed = 1; seed <= test::rounds(30); ++seed) {
        INFO("seed " << seed);
        EventWorld world(seed);
        const std::string violation = world.run();
        INFO(violation);
        REQUIRE(violation.empty());
        for (const char* what : {"connected", "late", "disconnect", "taken_over", "node_down",
                                 "ended: clean_start", "ended: expired", "ended: disconnect"})
            counts[what] += world.seen().count(what);
        counts["delayed"] += world.delayed();
    }
    if (!test::kWhole) return;
    for (const auto& [what, count] : counts) {
        INFO(what);
        CHECK(count > 0);
    }
}

MUTANT_CASE("the checks of a shard's events notice each mutant", "[R-14][mutants]") {
    using enum cluster::RuleMutant;
    constexpr uint64_t kSeedsMax = 20;
    for (const auto& [mutant, expected] : {std::pair{NoEventAtNodeDown, "M16:"},
                                           {NewcomerAnnouncedFirst, "M16:"},
                                           {EventsFillOutbox, "R-14: events take the room"},
                                           {NoEndWhenEventsOff, "M16:"}}) {
        INFO("mutant " << static_cast<int>(mutant));
        cluster::rule_mutant = mutant;
        bool noticed = false;
        for (uint64_t seed = 1; seed <= kSeedsMax && !noticed; ++seed)
            noticed = EventWorld(seed).run().starts_with(expected);
        cluster::rule_mutant = None;
        CHECK(noticed);
    }
}

}  // namespace
}  // namespace quorate::sim::events
