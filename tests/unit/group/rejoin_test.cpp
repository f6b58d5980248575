// A replica that lost what it had promised begins anew under another name (R6, R-8).
#include "storage/keys.h"
#include "tests/unit/catch.h"
#include "tests/unit/group/replicated_nodes.h"

namespace quorate::cluster::test {
namespace {

// A follower that has stopped, because its ID is void.
uint32_t stopped_follower(Nodes& nodes) {
    const uint32_t wrong = nodes.follower();
    nodes.node(wrong).group->renounce();
    nodes.propose(20);
    return wrong;
}

// `as` on that node is a learner instead of the voter that was there.
void make_learner(Nodes& nodes, uint32_t number, ReplicaId as) {
    nodes.where[as] = number;
    raft::Configuration next = Nodes::options(1).configuration;
    std::erase(next.voters, ReplicaId(number));
    next.learners = {as};
    REQUIRE(nodes.elect().group->change(next).ok());
    nodes.pass(30);
}

}  // namespace

TEST_CASE("a replica that forgot is silent, and comes back under a new name [R6]") {
    Nodes nodes;
    nodes.propose(10);
    const uint32_t lost = nodes.follower();
    Node& one = nodes.node(lost);
    REQUIRE(one.log.write_durable_mark().ok());
    nodes.cut(nodes.elect());
    one.log.forget_writes(3);
    nodes.start(lost);
    // Also at the next start, whatever the process noted of its log meanwhile.
    for (int start = 0; start < 2; ++start) {
        CHECK(one.group->health() == GroupHealth::Amnesic);
        nodes.pass(30);
        CHECK(one.out.empty());
        CHECK(one.group->term() == Term(0));
        REQUIRE(one.log.write_durable_mark().ok());
        nodes.start(lost);
    }

    const raft::Configuration three = Nodes::options(1).configuration;
    CHECK_FALSE(one.group->rejoin(ReplicaId(lost), three).ok());
    CHECK_FALSE(one.group->rejoin(ReplicaId(1), three).ok());
    REQUIRE(one.group->rejoin(ReplicaId(4), three).ok());
    nodes.where[ReplicaId(4)] = lost;
    CHECK(one.group->health() == GroupHealth::Sound);
    nodes.pass(30);
    CHECK(one.machine.number(1) == 0);
    raft::Configuration next = three;
    std::erase(next.voters, ReplicaId(lost));
    next.learners = {ReplicaId(4)};
    REQUIRE(nodes.elect().group->change(next).ok());
    nodes.pass(30);
    CHECK(one.machine.number(1) == 10);
    next.learners.clear();
    next.voters.emplace_back(4);
    REQUIRE(nodes.elect().group->change(next).ok());
    nodes.pass(10);
    CHECK(one.group->configuration() == next);
    // The new name and what was promised under it are what a restart finds.
    nodes.start(lost);
    CHECK(one.group->health() == GroupHealth::Sound);
    nodes.propose(5);
    CHECK(one.machine.number(1) == 15);
    CHECK_FALSE(one.group->rejoin(ReplicaId(5), three).ok());
}

TEST_CASE("a newcomer's log is cut by no flush before the group has named it, and starts again") {
    Nodes nodes;
    nodes.propose(10);
    const uint32_t lost = nodes.follower();
    Node& one = nodes.node(lost);
    REQUIRE(one.log.write_durable_mark().ok());
    one.log.forget_writes(3);
    nodes.start(lost);
    REQUIRE(one.group->health() == GroupHealth::Amnesic);
    raft::Configuration next = Nodes::options(1).configuration;
    REQUIRE(one.group->rejoin(ReplicaId(4), next).ok());
    nodes.where[ReplicaId(4)] = lost;
    std::erase(next.voters, ReplicaId(lost));
    next.learners = {ReplicaId(4)};
    Node& leader = nodes.elect();
    REQUIRE(leader.group->change(next).ok());
    // With the third silent the change is not committed, and no newcomer gets it.
    for (const auto& [number, node] : nodes.nodes) {
        if (node.get() != &leader && node.get() != &one) nodes.away = {number};
    }
    // It has applied what came before the change, and knows only its own idea of the members.
    const auto caught_up = [&one] { return one.group->applied().value() >= 5; };
    for (int i = 0; i < 50 && !nodes.settle_until(caught_up); ++i) {
        nodes.clock.time += std::chrono::milliseconds(100);
    }
    REQUIRE(caught_up());
    REQUIRE_FALSE(one.group->configuration().contains(ReplicaId(4)));
    const LogIndex synced = one.group->synced_candidate();
    REQUIRE(one.state.flush().ok());
    one.runner->state_synced(kGroup, synced);
    REQUIRE(nodes.settle_until([&one] { return one.waiting.empty(); }));
    while (one.runner->turn() || one.write_one()) {
    }
    nodes.start(lost);
    CHECK(one.group->health() == GroupHealth::Sound);
    nodes.away.clear();
    nodes.pass(30);
    CHECK(one.group->configuration().contains(ReplicaId(4)));
    CHECK(one.machine.number(1) == 10);
    CHECK(one.machine.digest() == nodes.elect().machine.digest());
}

TEST_CASE("a replica that is asked twice begins anew once [R6]") {
    Nodes nodes(8);
    nodes.propose(10);
    const uint32_t wrong = stopped_follower(nodes);
    Node& one = nodes.node(wrong);
    const raft::Configuration three = Nodes::options(1).configuration;
    one.flushes_later = true;
    int begun = 0;
    REQUIRE(one.group->rejoin(ReplicaId(4), three, [&begun] { ++begun; }).ok());
    const Status again = one.group->rejoin(ReplicaId(5), three, [&begun] { ++begun; });
    REQUIRE_FALSE(again.ok());
    CHECK(again.error().code == ErrorCode::Unavailable);
    CHECK(one.group->health() == GroupHealth::Amnesic);
    CHECK(begun == 0);
    REQUIRE(one.flush_one());
    CHECK(begun == 1);
    CHECK(one.group->health() == GroupHealth::Sound);
    make_learner(nodes, wrong, ReplicaId(4));
    CHECK(one.group->self() == ReplicaId(4));
    CHECK(one.machine.number(1) == 30);
    const Term term = one.group->term();
    while (one.flush_one()) {
    }
    CHECK(one.group->term() == term);
    CHECK(one.machine.number(1) == 30);
}

TEST_CASE("a sound replica whose name is void begins anew under another") {
    Nodes nodes(8);
    nodes.propose(10);
    const uint32_t wrong = nodes.follower();
    Node& one = nodes.node(wrong);
    CHECK_FALSE(one.group->rejoin(ReplicaId(4), Nodes::options(1).configuration).ok());
    one.group->renounce();
    CHECK(one.group->health() == GroupHealth::Amnesic);
    REQUIRE(one.group->rejoin(ReplicaId(4), Nodes::options(1).configuration).ok());
    make_learner(nodes, wrong, ReplicaId(4));
    CHECK(one.machine.number(1) == 10);
}

TEST_CASE("a replica that began anew keeps nothing of before [R-8]") {
    Nodes nodes(8);
    nodes.propose(10);
    const uint32_t wrong = stopped_follower(nodes);
    Node& one = nodes.node(wrong);
    REQUIRE(one.generations() == 1);
    // What an interrupted snapshot has left, and a start with an unsound replica has kept.
    storage::StateBatch leftover;
    leftover.put(storage::state_prefix(kGroup, Generation(7)) + "key", "value");
    REQUIRE(one.state.write(leftover).ok());
    REQUIRE(one.generations() == 2);
    REQUIRE(one.group->rejoin(ReplicaId(4), Nodes::options(1).configuration).ok());
    make_learner(nodes, wrong, ReplicaId(4));
    CHECK(one.machine.number(1) == 30);
    CHECK(one.generations() == 1);
}

TEST_CASE("what was read of the state of an earlier name cuts no log of the new one") {
    Nodes nodes(8);
    nodes.propose(10);
    const uint32_t wrong = stopped_follower(nodes);
    Node& one = nodes.node(wrong);
    const LogIndex old = one.group->synced_candidate();
    REQUIRE(old.value() > 10);
    REQUIRE(one.group->rejoin(ReplicaId(4), Nodes::options(1).configuration).ok());
    make_learner(nodes, wrong, ReplicaId(4));
    REQUIRE(one.machine.number(1) == 30);
    one.runner->state_synced(kGroup, old);
    nodes.pass(3);
    Random random(1);
    one.state.crash(0);
    one.log.crash(random);
    nodes.start(wrong);
    CHECK(one.group->health() == GroupHealth::Sound);
    nodes.pass(30);
    CHECK(one.machine.number(1) == 30);
    // What is read from now on does.
    nodes.propose(1);
    nodes.cut(one);
    CHECK(one.group->log_bytes() == 0);
}

}  // namespace quorate::cluster::test
