// What a replica shows as its term witness, and when a leader may count one.
#include <algorithm>
#include <variant>

#include "tests/unit/catch.h"
#include "tests/unit/group/replicated_nodes.h"

namespace quorate::cluster::test {
namespace {

TEST_CASE("A replica withdraws its witness before its vote leaves", "[R-1]") {
    Nodes nodes;
    Node& leader = nodes.elect();
    const Term term = leader.group->term();
    const uint32_t next = nodes.follower();
    Node& voter = nodes.node(static_cast<uint32_t>(6 - next - leader.group->self().value()));
    CHECK(voter.machine.following == term);
    CHECK(leader.machine.following == Term());
    CHECK(leader.group->configuration_led(term) != nullptr);
    CHECK(leader.group->configuration_led(term.next()) == nullptr);

    raft::Message request;
    request.from = ReplicaId(next);
    request.term = term.next();
    request.body = raft::RequestVote{EntryId{LogIndex(100), term}, false, true};
    request.to = voter.group->self();
    voter.group->step(request);
    (void)voter.runner->turn();
    CHECK(voter.out.empty());
    CHECK(voter.machine.following == Term());
    REQUIRE(voter.write_one());
    CHECK(std::ranges::any_of(voter.out, [](const raft::Message& message) {
        const auto* reply = std::get_if<raft::RequestVoteReply>(&message.body);
        return reply != nullptr && reply->granted;
    }));

    // The leader's own vote counts from the step on, not from its next turn.
    request.to = leader.group->self();
    leader.group->step(request);
    CHECK(leader.group->configuration_led(term) == nullptr);
}

TEST_CASE("A replica that has stopped is no witness", "[R-1][R-8]") {
    Nodes nodes;
    Node& follower = nodes.node(nodes.follower());
    REQUIRE(follower.machine.following != Term());
    follower.group->renounce();
    CHECK(follower.machine.following == Term());
}

TEST_CASE("Work that waits for the next tick runs once, with that tick") {
    Nodes nodes;
    int runs = 0;
    nodes.node(1).runner->at_next_tick([&runs] { ++runs; });
    nodes.settle();
    CHECK(runs == 0);
    nodes.pass(1);
    CHECK(runs == 1);
    nodes.pass(2);
    CHECK(runs == 1);
}

}  // namespace
}  // namespace quorate::cluster::test
