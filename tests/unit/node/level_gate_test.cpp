#include "cluster/node/level_gate.h"

#include "tests/unit/catch.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster::test::level_gate_test {

// Three members, of which those with a level above 0 have started.
struct StartedAt : Meta {
    StartedAt(std::initializer_list<uint32_t> levels) {
        REQUIRE(code(form_of({"a", "b", "c"}, 3, 1)) == MetaCode::Applied);
        for (uint32_t node = 0; const uint32_t level : levels) {
            ++node;
            if (level != 0) start(node, level);
        }
    }
    void start(uint32_t node, uint32_t level) {
        REQUIRE(code(StartNode{NodeId(node), "h:" + std::to_string(node), level}) ==
                MetaCode::Applied);
    }
};

TEST_CASE("a member of a cluster of 0.6.0 serves, and links with that release", "[node]") {
    LevelGate gate(0, false);
    CHECK(gate.link_version_min() == 3);
    gate.learn(StartedAt{17, 17, 17}.state, NodeId(1));
    CHECK(gate.may_serve());
    CHECK(gate.link_version_min() == 2);

    // The next start knows it before its replica of meta has caught up.
    LevelGate again(gate.level_to_keep(), false);
    again.learn(StartedAt{17, 0, 0}.state, NodeId(1));
    CHECK(again.may_serve());
    CHECK(again.link_version_min() == 2);
}

TEST_CASE("a member of an older cluster never links with an older release after a raise",
          "[node]") {
    StartedAt meta{16, 16, 16};
    LevelGate gate(0, false);
    gate.learn(meta.state, NodeId(1));
    CHECK_FALSE(gate.may_serve());
    CHECK(gate.link_version_min() == 3);

    meta.start(1, kFeatureLevel);
    meta.start(2, kFeatureLevel);
    REQUIRE(meta.code(RaiseLevel{}) == MetaCode::Applied);
    gate.learn(meta.state, NodeId(1));
    CHECK(gate.may_serve());

    meta.start(3, kFeatureFloor);
    gate.learn(meta.state, NodeId(1));
    CHECK(gate.link_version_min() == 3);
    CHECK(gate.level_to_keep() == 0);
}

TEST_CASE("a newcomer listens to any release until meta holds its own record", "[node]") {
    const uint32_t level = GENERATE(16U, 17U);
    StartedAt meta{level, level, level};
    LevelGate gate(0, true);
    gate.learn(meta.state, NodeId(4));
    CHECK(gate.link_version_min() == 2);
    CHECK_FALSE(gate.may_serve());
    REQUIRE(meta.ask(JoinNode{"d", "h:4"}).node == NodeId(4));
    gate.learn(meta.state, NodeId(4));
    CHECK(gate.may_serve() == (level == 17));
    CHECK(gate.link_version_min() == (level == 17 ? 2 : 3));
}

}  // namespace quorate::cluster::test::level_gate_test
