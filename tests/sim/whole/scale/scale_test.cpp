// How link traffic grows with the number of nodes.
#include "tests/sim/whole/scale/survey.h"
#include "tests/sim/whole/scale/targets.h"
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

TEST_CASE("nine nodes share the work of a group, a connector and wildcard subscriptions") {
    namespace whole = quorate::sim::whole;
    const auto counts =
        whole::count_scale_out({.nodes = 9, .shards = 64, .publishers = 100, .devices = 200});
    REQUIRE(counts.failure.empty());
    // Each message is applied by three replicas.
    CHECK(counts.group_bodies >= 3.0 / 9);
    CHECK(counts.sink_commands >= 0.999);
    for (const whole::JudgedCount& count : whole::judge(9, counts)) {
        INFO(count.name << ": " << count.value);
        CHECK(count.met());
    }
}
