// R4 in production: replicas of a group that compare what they have written (group_check.cpp).
#include <algorithm>

#include "tests/unit/catch.h"
#include "tests/unit/group/replicated_nodes.h"

namespace quorate::cluster::test {
namespace {

// Of all nodes.
uint64_t differing(const Nodes& nodes) {
    uint64_t count = 0;
    for (const auto& [number, node] : nodes.nodes)
        count += node->runner->counters().states_differ;
    return count;
}

long sound(const Nodes& nodes) {
    return std::ranges::count_if(nodes.nodes, [](const auto& entry) {
        return entry.second->group->health() == GroupHealth::Sound;
    });
}

// Neither the leader nor `follower()`.
uint32_t third(Nodes& nodes) {
    const auto leader = static_cast<uint32_t>(nodes.elect().group->self().value());
    return 6 - leader - nodes.follower();
}

// One entry each, by whoever leads then.
void propose_singly(Nodes& nodes, int count) {
    for (int i = 0; i < count; ++i)
        nodes.propose(1);
}

// It has the state of all commands so far, under its first ID.
void check_rebuilt(Nodes& nodes, Node& node, uint64_t commands) {
    nodes.pass(30);
    CHECK(node.group->health() == GroupHealth::Sound);
    CHECK(node.group->self().value() <= 3);
    CHECK(node.machine.number(1) == commands);
}

}  // namespace

TEST_CASE("a replica whose state is not the majority's takes theirs, also for good [R4]") {
    Nodes nodes(8);
    nodes.propose(10);
    const uint32_t wrong = nodes.follower();
    Node& one = nodes.node(wrong);
    CHECK(one.runner->counters().state_checks > 0);
    one.machine.forget(1);
    nodes.propose(20);
    CHECK(one.runner->counters().states_differ == 1);
    CHECK(nodes.elect().runner->counters().states_differ == 0);
    check_rebuilt(nodes, one, 30);
    nodes.start(wrong);
    nodes.propose(20);
    check_rebuilt(nodes, one, 50);
}

TEST_CASE("replicas that were restarted or got a snapshot have written the same [R4]") {
    Nodes nodes(4);
    nodes.propose(5);
    const uint32_t away = nodes.follower();
    nodes.away = {away};
    nodes.propose(30);
    nodes.cut(nodes.elect());
    nodes.away.clear();
    nodes.pass(30);
    nodes.start(nodes.follower());
    nodes.propose(30);
    for (auto& [number, node] : nodes.nodes) {
        CHECK(node->group->health() == GroupHealth::Sound);
        CHECK(node->machine.number(1) == 65);
        CHECK(node->runner->counters().states_differ == 0);
        CHECK(node->runner->counters().state_checks > 5);
    }
}

TEST_CASE("a leader that a majority outvotes gives its leadership away, and is rebuilt [R4]") {
    Nodes nodes(8);
    nodes.propose(10);
    Node& wrong = nodes.elect();
    const Term term = wrong.group->term();
    wrong.machine.forget(1);
    propose_singly(nodes, 20);
    CHECK(wrong.runner->counters().states_differ > 0);
    check_rebuilt(nodes, wrong, 30);
    Node& next = nodes.elect();
    CHECK(&next != &wrong);
    CHECK(next.machine.number(1) == 30);
    // Handed over, not lost: one election, which nobody had to wait for.
    CHECK(next.group->term() == term.next());
}

TEST_CASE("an outvoted leader whose successor dies hands over to the other one [R4][R9]") {
    Nodes nodes(8);
    nodes.propose(10);
    Node& wrong = nodes.elect();
    wrong.machine.forget(1);
    const auto hands_over = [&] {
        (void)wrong.runner->turn();
        return !wrong.out.empty() &&
               std::holds_alternative<raft::TimeoutNow>(wrong.out.back().body);
    };
    while (wrong.group->applied().value() % 8 != 7)
        nodes.propose(1);
    REQUIRE(wrong.group->propose(ToyMachine::command(1, ++nodes.proposed, "payload")).ok());
    for (int ticks = 0; !nodes.settle_until(hands_over); ++ticks) {
        REQUIRE(ticks < 10);
        nodes.clock.time += std::chrono::milliseconds(100);
    }
    nodes.away = {nodes.where.at(wrong.out.back().to)};
    const Term term = wrong.group->term();
    nodes.pass(60);
    CHECK(wrong.group->term() > term);
    CHECK(&nodes.elect() != &wrong);
}

TEST_CASE("of two voters that differ none stops, since nobody can tell which is wrong [R4]") {
    Nodes nodes(8);
    nodes.propose(10);
    const uint32_t one = nodes.follower();
    const uint32_t other = third(nodes);
    raft::Configuration two = Nodes::options(1).configuration;
    std::erase(two.voters, ReplicaId(other));
    REQUIRE(nodes.elect().group->change(two).ok());
    nodes.pass(5);
    nodes.away = {other};
    nodes.node(one).machine.forget(1);
    nodes.propose(20);
    CHECK(sound(nodes) == 3);
    CHECK(nodes.elect().runner->counters().states_differ > 0);
    CHECK(nodes.elect().machine.number(1) == 30);
}

TEST_CASE("a voter that was away decides between two that differ [R4]") {
    Nodes nodes(8);
    nodes.propose(10);
    const uint32_t wrong = nodes.follower();
    nodes.away = {third(nodes)};
    nodes.node(wrong).machine.forget(1);
    nodes.propose(20);
    CHECK(sound(nodes) == 3);
    CHECK(differing(nodes) > 0);
    nodes.away.clear();
    nodes.pass(30);
    nodes.propose(10);
    check_rebuilt(nodes, nodes.node(wrong), 40);
    CHECK(nodes.elect().machine.number(1) == 40);
}

TEST_CASE("a learner is compared with the only voter [R4]") {
    Nodes nodes(8);
    nodes.propose(10);
    Node& leader = nodes.elect();
    raft::Configuration alone{{leader.group->self()}};
    const uint32_t wrong = nodes.follower();
    alone.learners = {ReplicaId(wrong)};
    REQUIRE(leader.group->change(alone).ok());
    nodes.pass(5);
    nodes.node(wrong).machine.forget(1);
    nodes.propose(20);
    check_rebuilt(nodes, nodes.node(wrong), 30);
    CHECK(leader.group->leading());
}

}  // namespace quorate::cluster::test
