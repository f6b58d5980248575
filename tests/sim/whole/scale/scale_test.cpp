// How link traffic grows with the number of nodes.
#include <cmath>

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
    const auto counts = quorate::sim::whole::count_scale_out(
        {.nodes = 9, .shards = 64, .publishers = 50, .devices = 100});
    REQUIRE(counts.failure.empty());
    // Three replicas apply each message. A group that has not spread gives 1 or more.
    CHECK(counts.group_bodies >= 3.0 / 9);
    CHECK(counts.group_bodies <= 0.65);
    CHECK(counts.group_link_messages <= 3.2);
    CHECK(std::abs(counts.sink_commands - 1) < 0.001);
    // Asking each shard would take a request and a response, and more for its round.
    CHECK(counts.lone_link_messages - counts.route_link_messages < 3 * 64);
    // So few devices share less than the 5,000 for which there is a target.
    CHECK(counts.burst_link_messages < counts.lone_link_messages / 2);
}

TEST_CASE("no group of seven nodes needs one of their three zones for its quorum") {
    const auto loss = quorate::sim::whole::count_zone_loss(7, 16);
    REQUIRE(loss.failure.empty());
    CHECK(loss.groups == 0);
}
