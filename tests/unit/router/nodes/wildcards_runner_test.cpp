#include "cluster/worker/leader/wildcards_runner.h"

#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/node.h"
#include "tests/unit/steward/steward_world.h"

namespace quorate::cluster::testing {
namespace {

TEST_CASE("A copy of wildcards that begins anew takes its node's lease until it is filled again",
          "[R-10][G3]") {
    test::StewardWorld world;
    world.pass(50);
    test::StewardNode& node = world.follower();
    const LogIndex made = world.leader().group->applied();
    REQUIRE(node.lease.valid(world.clock.time));

    Others others;
    Node here({}, &others.nodes);
    WildcardsRunner runner(here.router, Log(*world.logger, "test"));
    runner.set_lease(&node.lease);
    storage::MemoryStateStore store;
    REQUIRE(runner.load(store, made, {}).ok());
    CHECK(node.lease.valid(world.clock.time));
    REQUIRE(runner.load(store, LogIndex(), {}).ok());
    CHECK(node.lease.until() == BootTime());
    // Nor does the leader give it another for what it had shown before.
    world.pass(20);
    CHECK_FALSE(node.lease.valid(world.clock.time));
    node.lease.shown(made);
    world.pass(2);
    CHECK(node.lease.valid(world.clock.time));
}

}  // namespace
}  // namespace quorate::cluster::testing
