#include "cluster/steward/group_steward.h"

#include "cluster/control/placement.h"
#include "cluster/steward/founding_wait.h"
#include "tests/unit/catch.h"
#include "tests/unit/steward/steward_world.h"

using namespace quorate;
using namespace quorate::cluster;
using namespace quorate::cluster::test;

namespace {

using std::chrono::milliseconds;

NodeCondition without_lease_for(milliseconds time) {
    NodeCondition condition;
    condition.lease_age = time;
    return condition;
}

// Node 4 joins, with an empty copy of the group, and is to take the place of node 3.
StewardNode& join_fourth(StewardWorld& world) {
    REQUIRE(world.meta.ask(JoinNode{"n4", "n4"}).node == NodeId(4));
    REQUIRE(world.meta.code(StartNode{NodeId(4), "n4"}) == MetaCode::Applied);
    const uint64_t version = world.meta.state.group(kTable)->version;
    REQUIRE(world.meta.code(PlaceGroup{kTable, version, {NodeId(1), NodeId(2), NodeId(4)}, {}}) ==
            MetaCode::Applied);
    ++world.meta_index;
    return world.start(4, world.meta.state.group(kTable)->target_on(NodeId(4)));
}

void judge_as_founders(StewardWorld& world, NodeCondition condition = {}) {
    condition.founding = true;
    for (auto& [id, node] : world.nodes)
        node->steward.judge(condition);
    world.stewards = true;
}

// Node 3 of a new cluster whose shards are led by their preferred nodes.
struct WaitingFounder {
    explicit WaitingFounder(const FormCluster& form) {
        REQUIRE(meta.code(form) == MetaCode::Applied);
    }
    void start(uint32_t first, uint32_t last) {
        for (uint32_t node = first; node <= last; ++node)
            REQUIRE(meta.code(StartNode{NodeId(node), "n", kFeatureLevel}) == MetaCode::Applied);
    }
    FoundingWait::Outcome at(int second) {
        return wait.step(meta.state, view, std::chrono::seconds(100 + second));
    }

    Meta meta;
    FoundingWait wait;
    FoundingWait::View view{NodeId(3), false, [this](GroupId group) {
                                return node_of(meta.state.group(group)->voters.front());
                            }};
};

}  // namespace

TEST_CASE("the leadership of a shard goes to whom the target names first, and stays there") {
    StewardWorld world(group_of(ShardId(0)));
    world.leader();
    world.stewards = true;
    REQUIRE(world.pass_until([&] { return world.node(1).group->leading(); }));
    const Term term = world.node(1).group->term();
    world.pass(100);
    CHECK(world.node(1).group->term() == term);
    CHECK(world.reports == 0);  // the founding configuration is known
}

TEST_CASE(
    "a group moves to where meta wants it, and nobody with a lease is taken out [R-8, R-10]") {
    StewardWorld world;
    world.leader();
    world.stewards = true;
    for (int i = 0; i < 20; ++i)
        world.propose();
    world.pass(60);
    StewardNode& fourth = join_fourth(world);
    world.after_tick = [&] {
        const StewardNode& leader = world.leader();
        const raft::Configuration now = leader.group->configuration();
        bool named = false;
        now.for_each([&](ReplicaId id) { named = named || node_of(id) == NodeId(3); });
        if (!named) CHECK_FALSE(world.node(3).lease.valid(world.clock.time));
    };
    REQUIRE(world.pass_until([&] { return world.meta.state.group(kTable)->settled(); }));
    const raft::Configuration target = world.meta.state.group(kTable)->target();
    CHECK(world.leader().group->configuration() == target);
    CHECK(target.votes(fourth.group->self()));
    world.pass(20);
    CHECK(fourth.group->configuration() == target);
    CHECK(fourth.machine.toy.number(1) == 20);
    CHECK(fourth.lease.valid(world.clock.time));
    CHECK(world.leader().lease.leased().size() == 3);
    // The newcomer counts for what is made from now on.
    const LogIndex index = world.propose();
    CHECK(world.leader().lease.made() == index);
    fourth.machine.shows = false;
    const LogIndex next = world.propose();
    CHECK(world.leader().lease.made() == index);
    CHECK(next > index);
}

TEST_CASE("a removal that is taken back gives leases again to who was to go [R-10]") {
    StewardWorld world;
    world.leader();
    world.pass(60);
    StewardNode& leader = world.leader();
    leader.lease.stop({NodeId(3)});
    world.pass(40);
    CHECK_FALSE(world.node(3).lease.valid(world.clock.time));
    CHECK(leader.lease.leased() == std::vector<NodeId>{NodeId(1), NodeId(2)});
    leader.lease.stop({});
    world.pass(12);
    CHECK(world.node(3).lease.valid(world.clock.time));
}

TEST_CASE("a report that meta does not answer is repeated once a second at most") {
    StewardWorld world;
    world.leader();
    world.stewards = true;
    world.pass(60);
    world.meta_answers = false;
    join_fourth(world);
    world.pass(20);
    const int before = world.reports;
    REQUIRE(before > 0);
    world.pass(50);
    CHECK(world.reports - before >= 4);
    CHECK(world.reports - before <= 6);
    // Nothing further is changed meanwhile.
    CHECK(world.leader().group->configuration().learners.size() == 1);
}

TEST_CASE("the leadership of a table stays with whoever has it") {
    StewardWorld world;
    // Not with whom the target names first.
    REQUIRE(world.pass_until([&] {
        StewardNode& leads = world.leader();
        if (leads.id == NodeId(1)) (void)leads.group->transfer(world.node(2).group->self());
        return leads.id != NodeId(1);
    }));
    StewardNode& leads = world.leader();
    const Term term = leads.group->term();
    world.stewards = true;
    world.pass(100);
    CHECK(leads.group->leading());
    CHECK(leads.group->term() == term);
}

TEST_CASE(
    "a node without leases hands over what it leads, and gets nothing back until it is well") {
    StewardWorld world(group_of(ShardId(0)));
    world.leader();
    world.stewards = true;
    REQUIRE(world.pass_until([&] { return world.node(1).group->leading(); }));
    world.pass(20);
    world.node(1).steward.judge(without_lease_for(milliseconds(1900)));
    REQUIRE(world.pass_until([&] { return !world.node(1).group->leading(); }, 20));
    world.pass(100);
    CHECK_FALSE(world.node(1).group->leading());
    // In doubt it gets nothing either.
    world.node(1).steward.judge(without_lease_for(milliseconds(1000)));
    world.pass(100);
    CHECK_FALSE(world.node(1).group->leading());
    world.node(1).steward.judge({});
    CHECK(world.pass_until([&] { return world.node(1).group->leading(); }));
}

TEST_CASE("what hits every node moves no leader") {
    StewardWorld world(group_of(ShardId(0)));
    world.leader();
    world.stewards = true;
    REQUIRE(world.pass_until([&] { return world.node(1).group->leading(); }));
    // A leader of long standing: the core would hand over to any priority above its own.
    world.pass(200);
    const Term term = world.node(1).group->term();
    // The leader of `meta` has died; each node had its last lease at another time.
    for (int tick = 0; tick < 100; ++tick) {
        for (uint32_t node = 1; node <= 3; ++node) {
            const auto last = milliseconds(node == 1 ? 400 : 0);
            world.node(node).steward.judge(without_lease_for(milliseconds(100 * tick) + last));
        }
        world.pass(1);
    }
    CHECK(world.node(1).group->leading());
    CHECK(world.node(1).group->term() == term);
}

TEST_CASE("who leaves hands over to anybody that stays, fit or not") {
    StewardWorld world(group_of(ShardId(0)));
    world.leader();
    world.stewards = true;
    REQUIRE(world.pass_until([&] { return world.node(1).group->leading(); }));
    for (uint32_t node = 2; node <= 3; ++node)
        world.node(node).steward.judge(without_lease_for(milliseconds(5000)));
    world.pass(20);
    REQUIRE(world.node(1).group->leading());
    NodeCondition leaving;
    leaving.leaving = true;
    world.node(1).steward.judge(leaving);
    CHECK(world.pass_until([&] { return !world.node(1).group->leading(); }, 30));
}

TEST_CASE("a leader waits for a successor only while some other node stays") {
    StewardWorld world(group_of(ShardId(0)));
    world.leader();
    world.stewards = true;
    REQUIRE(world.pass_until([&] { return world.node(1).group->leading(); }));
    NodeCondition leaving;
    leaving.leaving = true;
    world.node(2).steward.judge(leaving);
    world.pass(20);
    CHECK(world.node(1).steward.awaits_successor());
    CHECK_FALSE(world.node(3).steward.awaits_successor());
    world.node(3).steward.judge(leaving);
    world.pass(20);
    REQUIRE(world.node(1).group->leading());
    CHECK_FALSE(world.node(1).steward.awaits_successor());
}

TEST_CASE("a leader whose disk stalls hands over, and is not asked again soon") {
    StewardWorld world(group_of(ShardId(0)));
    world.leader();
    world.stewards = true;
    REQUIRE(world.pass_until([&] { return world.node(1).group->leading(); }));
    world.pass(20);
    StewardNode& slow = world.node(1);
    slow.stalled = true;
    REQUIRE(slow.group->propose(sim::ToyMachine::command(1, ++world.proposed, "x")).ok());
    world.pass(8);
    CHECK(slow.group->leading());
    slow.steward.judge({.disk = DiskSpeed::Stalled, .silent_peers = {}});
    REQUIRE(world.pass_until([&] { return world.leader().id != slow.id; }, 10));
    CHECK(world.leader().machine.toy.number(1) == world.proposed);
    slow.stalled = false;
    slow.steward.judge({});
    world.pass(40);
    CHECK_FALSE(slow.group->leading());
    CHECK(world.pass_until([&] { return slow.group->leading(); }));
}

TEST_CASE("a leader that distributes a broadcast hands over later") {
    StewardWorld world(group_of(ShardId(0)));
    world.leader();
    world.stewards = true;
    REQUIRE(world.pass_until([&] { return world.node(1).group->leading(); }));
    world.pass(20);
    StewardNode& owner = world.node(1);
    bool broadcasts = true;
    owner.steward.set_broadcast_probe([&broadcasts] { return broadcasts; });
    const auto hands_over_within = [&](int ticks) {
        return world.pass_until([&] { return world.leader().id != owner.id; }, ticks);
    };
    SECTION("but at once when its disk is slow") {
        owner.steward.judge({.disk = DiskSpeed::Slow, .silent_peers = {}});
        CHECK(hands_over_within(10));
    }
    SECTION("when the broadcast has ended, or after a minute") {
        REQUIRE(world.meta.code(DrainNode{owner.id, ""}) == MetaCode::Applied);
        CHECK_FALSE(hands_over_within(100));
        broadcasts = GENERATE(false, true);
        CHECK(hands_over_within(10) == !broadcasts);
        CHECK(hands_over_within(520));
    }
    SECTION("but at once when it leaves") {
        owner.steward.judge({.leaving = true, .silent_peers = {}});
        CHECK(hands_over_within(10));
    }
}

TEST_CASE("the preferred founder wins the first election, and keeps its shard without a lease") {
    StewardWorld world(group_of(ShardId(0)));
    judge_as_founders(world);
    NodeCondition starting = without_lease_for(std::chrono::hours(1));
    starting.founding = true;
    world.node(1).steward.judge(starting);
    world.pass(1);
    CHECK(world.node(1).group->leading());
    world.pass(20);
    for (auto& [id, node] : world.nodes)
        node->steward.judge({});
    world.pass(100);
    CHECK(world.node(1).group->term() == Term(1));
}

TEST_CASE("a late founder gets its shard within a second of its first lease") {
    StewardWorld world(group_of(ShardId(0)));
    world.away = {NodeId(1)};
    judge_as_founders(world, without_lease_for(std::chrono::hours(1)));
    world.leader();
    world.away.clear();
    world.pass(3);
    judge_as_founders(world);
    CHECK(world.pass_until([&] { return world.node(1).group->leading(); }, 10));
}

TEST_CASE("a founder that dies delays the others by five seconds, and its shard gets a leader") {
    using Outcome = FoundingWait::Outcome;
    StewardWorld world(group_of(ShardId(0)));
    judge_as_founders(world);
    world.pass(GENERATE(0, 1));  // before or after its election
    world.away = {NodeId(1)};
    FoundingWait wait;
    const FoundingWait::View view{NodeId(2), false, [](GroupId) { return NodeId(); }};
    for (int tick = 0; tick < 50; ++tick) {
        REQUIRE(wait.step(world.meta.state, view, world.clock.time) == Outcome::Waiting);
        if (tick == 33) world.meta.ask(IncarnationDown{make_incarnation(NodeId(1), 1)});
        world.pass(1);
    }
    CHECK(wait.step(world.meta.state, view, world.clock.time) == Outcome::TimedOut);
    CHECK((world.node(2).group->leading() || world.node(3).group->leading()));
}

TEST_CASE("a founder waits for a balanced cluster, but not for ever") {
    using Outcome = FoundingWait::Outcome;
    WaitingFounder founder(form_of({"n1", "n2", "n3"}, 3, 1));
    founder.start(2, 3);
    REQUIRE(founder.at(0) == Outcome::Waiting);
    SECTION("until the last one has started") {
        founder.start(1, 1);
        CHECK(founder.at(1) == Outcome::Done);
    }
    SECTION("five seconds for one that never starts") {
        CHECK(founder.at(4) == Outcome::Waiting);
        CHECK(founder.at(5) == Outcome::TimedOut);
    }
    SECTION("ten seconds while nothing moves") {
        founder.start(1, 1);
        founder.view.leader_of = [](GroupId) { return NodeId(2); };
        CHECK(founder.at(1) == Outcome::Waiting);
        CHECK(founder.at(10) == Outcome::Waiting);
        CHECK(founder.at(11) == Outcome::TimedOut);
    }
    SECTION("thirty seconds in all") {
        founder.start(1, 1);
        founder.view.unsettled = true;
        for (int second = 1; second <= 30; ++second) {
            const NodeId leader(second % 2 == 0 ? 1U : 2U);
            founder.view.leader_of = [leader](GroupId) { return leader; };
            CHECK(founder.at(second) == (second < 30 ? Outcome::Waiting : Outcome::TimedOut));
        }
    }
}

TEST_CASE("a founder waits for moves that are not planned yet") {
    FormCluster form = form_of({"n1", "n2", "n3", "n4", "n5"}, 3, 64);
    form.groups = founding_groups(5, 3, 64);
    WaitingFounder founder(form);
    founder.start(1, 5);
    CHECK(founder.at(0) == FoundingWait::Outcome::Waiting);
}

TEST_CASE("a node that joins does not wait for its shards") {
    WaitingFounder founder(form_of({"n1", "n2"}, 1, 8));
    REQUIRE(founder.meta.ask(JoinNode{"n3", "n3"}).node == NodeId(3));
    founder.start(1, 3);
    CHECK(founder.at(0) == FoundingWait::Outcome::Done);
}
