// How link traffic grows with the number of nodes.
#include "tests/sim/whole/scale/survey.h"
#include "tests/unit/catch.h"

TEST_CASE("a larger cluster spreads its publishes, and its control traffic grows linearly") {
    using quorate::sim::whole::survey;
    const auto small = survey({.nodes = 6, .shards = 18, .clients = 50});
    const auto large = survey({.nodes = 12, .shards = 36, .clients = 50});
    REQUIRE(small.failure.empty());
    REQUIRE(large.failure.empty());
    // 11 peers for 5.
    CHECK(large.idle.most_handled() <= 2.2 * small.idle.most_handled());
    for (std::size_t i = 0; i < small.loads.size(); ++i) {
        INFO(small.loads[i].name);
        CHECK(large.loads[i].each.messages() <= 2.2 * small.loads[i].each.messages());
        if (!small.loads[i].name.ends_with("publish")) continue;
        CHECK(large.loads[i].each.mean_handled() < small.loads[i].each.mean_handled());
    }
}
