// The end of a torn log may have held acknowledged entries that no durable mark covers (R6).
#include <cstdint>

#include "tests/unit/catch.h"
#include "tests/unit/group/replicated_nodes.h"

namespace quorate::cluster::test {
namespace {

constexpr int kElectionTicks = 10;

uint32_t leader_of(Nodes& nodes) {
    const Node& leader = nodes.elect();
    uint32_t number = 1;
    while (&nodes.node(number) != &leader)
        ++number;
    return number;
}

void restart_torn(Nodes& nodes, uint32_t number) {
    nodes.node(number).log_torn = true;
    nodes.start(number);
}

// The leader commits entries with one follower, loses them, and is back before the election.
// That follower is late for it by `late_ticks`. Returns how many of 8 commands the group keeps.
uint64_t kept_after_loss(bool torn, int late_ticks) {
    Nodes nodes;
    nodes.propose(5);
    const uint32_t leader = leader_of(nodes);
    const uint32_t lagging = leader % 3 + 1;
    const uint32_t complete = lagging % 3 + 1;
    Node& loser = nodes.node(leader);
    const std::size_t writes_before = loser.log_writes;
    nodes.away = {lagging};
    nodes.propose(3);
    REQUIRE(loser.machine.number(1) == 8);

    loser.state.crash(std::size_t{0});
    loser.log.forget_writes(loser.log_writes - writes_before);
    loser.log_torn = torn;
    nodes.start(leader);
    REQUIRE(loser.group->health() == GroupHealth::Sound);
    nodes.away = {complete};
    nodes.pass(late_ticks);
    nodes.away.clear();
    nodes.pass(10 * kElectionTicks);
    return nodes.node(lagging).machine.number(1);
}

}  // namespace

TEST_CASE("a replica with a torn log does not help to elect one that lacks the same entries [R6]") {
    for (int late = 0; late <= 3 * kElectionTicks; late += 5)
        CHECK(kept_after_loss(true, late) == 8);
    // The same schedule loses them if the replica trusts its log.
    CHECK(kept_after_loss(false, 3 * kElectionTicks) == 5);
}

TEST_CASE("replicas whose logs are all torn elect a leader after five election timeouts [R9]") {
    Nodes nodes;
    nodes.propose(5);
    for (uint32_t number = 1; number <= 3; ++number)
        restart_torn(nodes, number);
    const auto started = nodes.clock.time;
    nodes.elect();
    CHECK(nodes.clock.time - started >= std::chrono::seconds(5));
    CHECK(nodes.clock.time - started <= std::chrono::seconds(8));
    nodes.propose(1);
    CHECK(nodes.elect().machine.number(1) == 6);
}

TEST_CASE("a replica with a torn log votes again once it has caught up with a leader") {
    Nodes nodes;
    nodes.propose(5);
    const uint32_t leader = leader_of(nodes);
    restart_torn(nodes, nodes.follower());
    const auto started = nodes.clock.time;
    nodes.propose(1);
    nodes.away = {leader};
    nodes.elect();
    CHECK(nodes.clock.time - started < std::chrono::seconds(4));
}

}  // namespace quorate::cluster::test
