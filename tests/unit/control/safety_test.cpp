// When a group is safe without a node, and how `meta` grants a repair.
#include "cluster/control/safety.h"

#include "tests/unit/catch.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster::safety_test {

using enum ReplicaCondition;
const GroupId kFirst = group_of(ShardId(0));
const GroupId kSecond = group_of(ShardId(1));

struct Surveyed : test::Meta {
    explicit Surveyed(uint32_t count = 3, uint32_t level = kFeatureLevel) {
        std::vector<std::string> names;
        for (uint32_t node = 1; node <= count; ++node)
            names.push_back("n" + std::to_string(node));
        ask(test::form_of(names, count, 2));
        for (uint32_t node = 1; node <= count; ++node) {
            ask(StartNode{NodeId(node), names[node - 1], level});
            for (const GroupId group : {kFirst, kSecond}) {
                survey.groups[group].replicas[NodeId(node)] = {Whole, LogIndex(5000)};
                survey.groups[group].led = true;
            }
        }
    }
    SurveyedReplica& replica(uint32_t node) { return survey.groups[kFirst].replicas[NodeId(node)]; }
    [[nodiscard]] bool safe_without(uint32_t node, GroupId group = kFirst,
                                    Absence absence = Absence::Lasting) const {
        return why_needed(NodeId(node), group, *state.group(group), survey, absence).empty();
    }
    [[nodiscard]] GrantRepair grant(uint32_t node, GroupId group = kFirst) const {
        return {NodeId(node), {{group, state.group(group)->version}}};
    }
    [[nodiscard]] GrantRepair restart(uint32_t node) const {
        return {NodeId(node), {}, state.node(NodeId(node))->running, state.cluster().restarting};
    }

    ClusterSurvey survey;
};

TEST_CASE("a group is safe without a node only while a whole majority remains", "[R-8]") {
    Surveyed cluster;
    REQUIRE(cluster.safe_without(1));
    SECTION("silent") {
        cluster.survey.groups[kFirst].replicas.erase(NodeId(2));
    }
    SECTION("impaired") {
        cluster.survey.impaired[NodeId(2)] = "its disk is too slow";
    }
    SECTION("stalled") {
        cluster.survey.groups[kFirst].stalled = {NodeId(2)};
    }
    SECTION("behind") {
        cluster.replica(2).committed = LogIndex(3999);
    }
    SECTION("not whole") {
        cluster.replica(2).condition = GENERATE(Damaged, Stateless, Out);
    }
    SECTION("granted") {
        REQUIRE(cluster.code(cluster.grant(2)) == MetaCode::Applied);
    }
    CHECK(why_needed(NodeId(1), kFirst, *cluster.state.group(kFirst), cluster.survey)
              .find("; node 2: ") != std::string::npos);
    CHECK(cluster.safe_without(2));
}

TEST_CASE("nodes with damage in different shards do not wait for each other", "[R-8]") {
    Surveyed cluster;
    cluster.replica(1).condition = Stateless;
    REQUIRE(cluster.code(cluster.grant(1)) == MetaCode::Applied);
    CHECK(cluster.safe_without(2, kSecond));
    CHECK(cluster.safe_without(2, kFirst, Absence::Brief));
    CHECK(cluster.code(cluster.grant(2, kSecond)) == MetaCode::Applied);
    cluster.replica(3).condition = Stateless;
    CHECK_FALSE(cluster.safe_without(2, kFirst, Absence::Brief));
}

TEST_CASE("two damaged replicas of a shard take turns, and three keep their files", "[R-8]") {
    Surveyed cluster;
    cluster.replica(1).condition = cluster.replica(2).condition = Damaged;
    CHECK((cluster.safe_without(1) && cluster.safe_without(2) && !cluster.safe_without(3)));
    cluster.replica(3).condition = Damaged;
    CHECK_FALSE(cluster.safe_without(1));
}

TEST_CASE("meta refuses a grant whose check has not seen another one", "[R-8]") {
    Surveyed cluster(5);
    const GrantRepair late = cluster.grant(2);
    const GrantRepair first = cluster.grant(1);
    REQUIRE(cluster.code(first) == MetaCode::Applied);
    CHECK(cluster.code(first) == MetaCode::Applied);
    CHECK(cluster.code(late) == MetaCode::Stale);
    CHECK(cluster.code(cluster.grant(2)) == MetaCode::Applied);
    CHECK(cluster.code(cluster.grant(3)) == MetaCode::TooFew);
    CHECK(cluster.state.group(kFirst)->repairing.size() == 2);
    Surveyed old(3, 16);
    CHECK(old.code(old.grant(1)) == MetaCode::TooOld);
}

TEST_CASE("a grant outlasts its holder's start, until the replica is whole or replaced", "[R-8]") {
    Surveyed cluster;
    REQUIRE(cluster.code(cluster.grant(1)) == MetaCode::Applied);
    cluster.ask(IncarnationDown{cluster.state.node(NodeId(1))->running});
    cluster.ask(StartNode{NodeId(1), "n1"});
    cluster.ask(EndRepair{NodeId(2), {kFirst}});
    raft::Configuration next = cluster.state.group(kFirst)->configured;
    cluster.ask(Configured{kFirst, LogIndex(5), next});
    REQUIRE(cluster.code(cluster.grant(2)) == MetaCode::TooFew);
    SECTION("whole") {
        cluster.ask(EndRepair{NodeId(1), {kFirst}});
    }
    SECTION("replaced") {
        next.voters.front() = cluster.ask(ReplaceReplica{kFirst, next.voters.front()}).replica;
        cluster.ask(Configured{kFirst, LogIndex(9), next});
    }
    CHECK(cluster.code(cluster.grant(2)) == MetaCode::Applied);
}

TEST_CASE("one node at a time restarts for a repair") {
    Surveyed cluster;
    const GrantRepair late = cluster.restart(2);
    REQUIRE(cluster.code(cluster.restart(1)) == MetaCode::Applied);
    CHECK(cluster.code(cluster.restart(2)) == MetaCode::Running);
    cluster.ask(StartNode{NodeId(1), "n1"});
    CHECK(cluster.code(late) == MetaCode::Stale);
    CHECK(cluster.code(cluster.restart(2)) == MetaCode::Applied);
    cluster.ask(EndRepair{NodeId(2), {}});
    CHECK(cluster.code(cluster.restart(3)) == MetaCode::Applied);
}

}  // namespace quorate::cluster::safety_test
