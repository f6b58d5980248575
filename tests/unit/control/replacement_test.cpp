// A node that takes the place of one whose disk is lost: what it waits for, and how fast it is
// filled.
#include "cluster/control/replacement.h"

#include <algorithm>

#include "cluster/control/planner.h"
#include "tests/unit/catch.h"
#include "tests/unit/control/control_model.h"
#include "tests/unit/rounds.h"

namespace quorate::cluster {
namespace replacement_test {

using Groups = std::vector<GroupId>;

std::chrono::nanoseconds led(GroupId /*group*/) {
    return {};
}

GroupId shard(uint32_t number) {
    return group_of(ShardId(number));
}

// Nodes a, b and c, which vote in every group.
struct Three : test::Meta {
    explicit Three(uint32_t shards, uint32_t level = kFeatureLevel) : feature_level(level) {
        REQUIRE(code(test::form_of({"a", "b", "c"}, 3, shards)) == MetaCode::Applied);
        for (const uint32_t node : {1U, 2U, 3U})
            start(NodeId(node));
    }

    void start(NodeId node, std::string address = "") {
        if (address.empty()) address = state.node(node)->name;
        REQUIRE(code(StartNode{node, address, feature_level}) == MetaCode::Applied);
    }
    void stop(NodeId node) { ask(IncarnationDown{state.node(node)->running}); }
    NodeId join(const std::string& name) {
        const NodeId node = ask(JoinNode{name, name}).node;
        start(node);
        return node;
    }
    NodeId replace(NodeId node) {
        stop(node);
        return join(state.node(node)->name);
    }
    void plan(Planner& planner) {
        for (const MetaCommandBody& command : planner.plan(state, {}))
            REQUIRE(code(command) == MetaCode::Applied);
    }
    void arrive(GroupId id) {
        const MetaGroup& group = *state.group(id);
        ask(Configured{id, group.configured_index.next(), group.target()});
    }
    // `meta` and `wildcards` move first.
    void plan_shards(Planner& planner) {
        plan(planner);
        arrive(kMetaGroup);
        arrive(kWildcardsGroup);
        plan(planner);
    }
    [[nodiscard]] uint32_t shards_moving() const {
        return static_cast<uint32_t>(std::ranges::count_if(state.groups(), [](const auto& each) {
            return shard_of_group(each.first) && !each.second.settled();
        }));
    }

    uint32_t feature_level;
};

TEST_CASE("A replacement waits for each group in which the lost node votes", "[replacement]") {
    Three meta(3);
    const NodeId node = meta.replace(NodeId(3));
    const Groups all{kMetaGroup, kWildcardsGroup, shard(0), shard(1), shard(2)};
    CHECK(awaited_groups(meta.state, node, led) == all);
    Planner planner;
    meta.plan_shards(planner);
    meta.start(node);
    CHECK(awaited_groups(meta.state, node, led) == Groups{shard(0), shard(1), shard(2)});
    meta.arrive(shard(0));
    meta.arrive(shard(1));
    // The planner has not begun this move yet.
    CHECK(awaited_groups(meta.state, node, led) == Groups{shard(2)});
    meta.plan(planner);
    meta.arrive(shard(2));
    CHECK(awaited_groups(meta.state, node, led).empty());
}

TEST_CASE("Only a replacement waits, and not for a group without a leader", "[replacement]") {
    Three meta(1);
    const NodeId node = meta.replace(NodeId(3));
    CHECK(awaited_groups(meta.state, NodeId(1), led).empty());
    CHECK(awaited_groups(meta.state, meta.join("d"), led).empty());
    const auto leaderless_for = [](GroupId group) -> std::chrono::nanoseconds {
        return group == shard(0) ? kLeaderlessGroupAfter : kLeaderlessGroupAfter / 2;
    };
    CHECK(awaited_groups(meta.state, node, leaderless_for) == Groups{kMetaGroup, kWildcardsGroup});
}

TEST_CASE("The replacement of a replacement waits for the first node's groups", "[replacement]") {
    Three meta(1);
    const NodeId second = meta.replace(NodeId(3));
    const NodeId third = meta.replace(second);
    REQUIRE(meta.code(ForgetNode{second}) == MetaCode::Applied);
    CHECK(meta.code(ForgetNode{NodeId(3)}) == MetaCode::Holds);
    CHECK(awaited_groups(meta.state, third, led).size() == 3);
}

TEST_CASE("Small shards that have lost a voter move many at a time, large ones few",
          "[replacement]") {
    const PlannerOptions options;
    Three meta(64);
    Planner planner;
    SECTION("all are large") {
        meta.replace(NodeId(3));
        meta.plan_shards(planner);
        CHECK(meta.shards_moving() == options.moves_per_node_max);
    }
    SECTION("every second one is small") {
        const auto small = [](GroupId id) { return id.value() % 2 == 0; };
        planner.set_small_probe(small);
        meta.replace(NodeId(3));
        meta.plan_shards(planner);
        uint32_t quick = 0;
        for (const auto& [id, group] : meta.state.groups()) {
            if (shard_of_group(id) && small(id) && !group.settled()) ++quick;
        }
        CHECK(quick == options.quick_moves_per_node_max);
        CHECK(meta.shards_moving() - quick == options.moves_per_node_max);
    }
    SECTION("no voter is lost") {
        planner.set_small_probe([](GroupId) { return true; });
        meta.join("d");
        meta.plan(planner);
        CHECK(meta.shards_moving() == options.moves_per_node_max);
    }
}

TEST_CASE("Shards without a majority do not hold up the moves of others", "[replacement]") {
    Three meta(8);
    meta.replace(NodeId(3));
    Planner planner;
    meta.plan_shards(planner);
    REQUIRE(meta.shards_moving() == 2);
    for (const GroupId id : {shard(0), shard(1)})
        meta.ask(ReplaceReplica{id, replica_id(NodeId(2), kFoundingReplica)});
    meta.plan(planner);
    CHECK(meta.shards_moving() == 4);
}

TEST_CASE("A node that returns with its volume takes its place back", "[replacement]") {
    Three meta(1);
    const NodeId successor = meta.replace(NodeId(3));
    SECTION("after its successor is down") {
        meta.stop(successor);
        meta.start(NodeId(3));
    }
    SECTION("before that is known") {
        meta.start(NodeId(3));
        CHECK(meta.state.node_named("c") == successor);
        meta.stop(successor);
    }
    CHECK(meta.state.node_named("c") == NodeId(3));
    CHECK(meta.state.node(NodeId(3))->state == NodeState::Active);
    CHECK(meta.state.node(successor)->state == NodeState::Leaving);
    CHECK(meta.state.node(successor)->replaced_by == NodeId(3));
}

TEST_CASE("A replaced node stays so at another address, and below level 17", "[replacement]") {
    const bool old = GENERATE(false, true);
    Three meta(1, old ? 16 : kFeatureLevel);
    const NodeId successor = meta.replace(NodeId(3));
    meta.stop(successor);
    meta.start(NodeId(3), old ? "c" : "elsewhere");
    CHECK(meta.state.node_named("c") == successor);
}

// Empty, or what was lost. `heeds`: the operator waits for each replacement.
std::string replace_all(uint64_t seed, bool heeds) {
    Random random(seed);
    const auto nodes = static_cast<uint32_t>(3 + random.below(3));
    test::ControlModel model(nodes, random.chance(1, 4) ? 5 : 3, 6, random.next());
    model.set_small_probe(
        [small = random.next()](GroupId id) { return (small >> id.value()) & 1U; });
    REQUIRE(model.settle(200));
    for (uint32_t lost = 1; lost <= nodes && model.violation().empty(); ++lost) {
        NodeId node = model.replace(NodeId(lost));
        for (int acts = 0; model.violation().empty(); ++acts) {
            if (heeds ? awaited_groups(model.state(), node, led).empty() : acts == 50) break;
            if (acts == 50'000) return "never ready: " + model.describe();
            model.act_without_faults();
            if (random.chance(1, 2'000)) node = model.replace(node);
            if (random.chance(1, 500)) model.bring_up(node);
        }
    }
    const bool settled = model.violation().empty() && model.settle(1'500);
    return settled ? "" : model.violation() + "\n" + model.describe();
}

TEST_CASE("All disks are replaced, each when the last replacement is ready, and nothing is lost",
          "[replacement][R-8]") {
    for (uint64_t seed = 1; seed <= quorate::test::rounds(100); ++seed) {
        INFO("seed " << seed);
        const std::string problem = replace_all(seed, true);
        INFO(problem);
        REQUIRE(problem.empty());
    }
    CHECK(replace_all(1, false).find("lost its majority") != std::string::npos);
}

}  // namespace replacement_test
}  // namespace quorate::cluster
