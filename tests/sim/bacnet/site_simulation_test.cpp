#include "tests/sim/bacnet/site_simulation.h"

#include "tests/unit/catch.h"

namespace quorate::sim {
namespace {

TEST_CASE("BACnet readings and results are true, no write is repeated, and silence delays little") {
    std::size_t overdue = 0;
    for (uint64_t seed = 1; seed <= 18; ++seed) {
        const SiteOutcome outcome = simulate_site(seed);
        CAPTURE(seed, outcome.violations);
        CHECK(outcome.violations.empty());
        CHECK(outcome.written > 100);
        CHECK(outcome.unknown > 0);
        overdue += outcome.overdue;
    }
    CHECK(overdue > 0);
}

TEST_CASE("a BACnet client that reuses invoke IDs early is caught") {
    std::set<std::string> violations;
    const auto caught = [&violations] {
        return violations.contains("a result is wrong") &&
               violations.contains("an old value is good");
    };
    for (uint64_t seed = 1; seed <= 40 && !caught(); ++seed)
        violations.merge(simulate_site(seed, true).violations);
    CAPTURE(violations);
    CHECK(caught());
}

}  // namespace
}  // namespace quorate::sim
