// A replica whose state is damaged keeps its ID, its log and its vote.
#include <algorithm>
#include <chrono>
#include <vector>

#include "storage/keys.h"
#include "tests/unit/catch.h"
#include "tests/unit/group/replicated_nodes.h"

namespace quorate::cluster::test::stateless_test {

// Ten commands, which no log holds any more.
struct CutNodes : Nodes {
    explicit CutNodes(const storage::DiskPlan& plan = {}) : Nodes(4096, plan) {
        propose(10);
        for (auto& [number, each] : nodes)
            cut(*each);
    }
    uint32_t leader() { return static_cast<uint32_t>(elect().group->self().value()); }
    // As a repair leaves it.
    Node& restart_without_state(uint32_t number) {
        REQUIRE(node(number).state.drop(storage::group_prefix(kGroup)).ok());
        return start(number);
    }
    // One chunk of a few bytes at a time.
    void send_snapshots_slowly() {
        snapshot.chunk_bytes = 50;
        snapshot.chunks_in_flight = 1;
        for (uint32_t number = 1; number <= 3; ++number)
            start(number);
        pass(50);
    }
    // Until the first record of a snapshot is stored beside the state.
    void begin_snapshot(const Node& to) {
        const int before = to.generations();
        for (int tick = 0; !settle_until([&] { return to.generations() > before; }); ++tick) {
            REQUIRE(tick < 200);
            clock.time += std::chrono::milliseconds(100);
        }
    }
};

TEST_CASE("a leader with a damaged state hands over, and takes a snapshot under its ID", "[R-8]") {
    CutNodes nodes;
    const uint32_t number = nodes.leader();
    Node& one = nodes.node(number);
    one.group->state_damaged("a record");
    CHECK(one.group->health() == GroupHealth::Stateless);
    CHECK_FALSE(one.group->propose("x").ok());
    nodes.pass(5);  // less than an election timeout
    CHECK(one.group->leader() != one.group->self());
    nodes.propose(5);
    CHECK(one.group->health() == GroupHealth::Sound);
    CHECK(one.group->self() == ReplicaId(number));
    CHECK(one.generations() == 1);
    nodes.start(number);
    nodes.propose(1);
    CHECK(one.machine.number(1) == 16);
}

TEST_CASE("a stateless replica makes a majority, and its snapshot keeps later entries", "[R6]") {
    CutNodes nodes;
    const uint32_t number = nodes.follower();
    nodes.away = {6 - number - nodes.leader()};
    Node& one = nodes.restart_without_state(number);
    one.flushes_later = true;  // so that the snapshot is not installed
    nodes.pass(30);
    REQUIRE(one.flushes.size() == 1);
    nodes.propose(5);
    CHECK(nodes.elect().machine.number(1) == 15);
    CHECK(one.group->health() == GroupHealth::Stateless);
    CHECK(one.machine.following == Term());
    const LogIndex last = one.group->last_index();
    const EntryId base = one.log.meta(kGroup)->base;
    one.runner->state_synced(kGroup, last);
    nodes.settle();
    CHECK(one.log.meta(kGroup)->base == base);

    nodes.away = {1, 2, 3};
    REQUIRE(one.flush_one());
    nodes.settle();
    CHECK(one.machine.number(1) == 15);
    nodes.start(number);
    CHECK(one.group->health() == GroupHealth::Sound);
    CHECK(one.group->last_index() == last);
}

TEST_CASE("a stateless replica with the longest log wins only to pass it on", "[R-8]") {
    CutNodes nodes;
    const uint32_t first = nodes.leader();
    const uint32_t second = nodes.follower();
    const uint32_t behind = 6 - first - second;
    nodes.away = {behind};
    nodes.propose(5);
    nodes.restart_without_state(first);
    nodes.restart_without_state(second);
    nodes.pass(100);
    CHECK(nodes.node(first).group->health() == GroupHealth::Stateless);
    // Without a state to hand over to, the terms stand still.
    const Term term = nodes.node(first).group->term();
    nodes.pass(100);
    CHECK(nodes.node(first).group->term() == term);

    nodes.away = GENERATE(false, true) ? std::set{first} : std::set<uint32_t>();
    CHECK(nodes.leader() == behind);
    nodes.away.clear();
    nodes.pass(30);
    for (auto& [number, each] : nodes.nodes) {
        CHECK(each->group->health() == GroupHealth::Sound);
        CHECK(each->machine.number(1) == 15);
    }
}

TEST_CASE("a stateless leader whose log is too short gives way to a longer one", "[R-8]") {
    CutNodes nodes;
    const uint32_t first = nodes.leader();
    const uint32_t second = nodes.follower();
    const uint32_t behind = 6 - first - second;
    nodes.away = {behind};
    nodes.propose(5);
    nodes.cut(nodes.node(first));
    nodes.node(second).group->state_damaged("a record");
    nodes.node(first).group->state_damaged("a record");
    nodes.pass(5);
    nodes.away.clear();
    CHECK(nodes.leader() == behind);
    CHECK(nodes.node(behind).machine.number(1) == 15);
}

TEST_CASE("a stateless replica that is behind gets its snapshot before the first commit", "[R11]") {
    CutNodes nodes;
    const uint32_t first = nodes.leader();
    const uint32_t second = nodes.follower();
    const uint32_t behind = 6 - first - second;
    nodes.away = {behind};
    nodes.propose(5);
    nodes.cut(nodes.node(first));
    nodes.restart_without_state(behind);
    Node& one = nodes.start(first);
    one.group->campaign();
    REQUIRE(nodes.settle_until([&] { return one.group->leader() == one.group->self(); }));
    // Its first entries are lost, so it hears of the missing state before the short log.
    nodes.away = {second, behind};
    nodes.settle();
    nodes.away = {second};
    CHECK(nodes.elect().machine.number(1) == 15);
}

TEST_CASE("a stateless leader hands over although it cannot commit", "[R11]") {
    CutNodes nodes;
    const uint32_t first = nodes.leader();
    const uint32_t second = nodes.follower();
    const uint32_t behind = 6 - first - second;
    nodes.away = {behind};
    nodes.propose(5);
    nodes.cut(nodes.node(first));
    // The change needs the replica that is behind, and that needs a snapshot.
    Node& one = nodes.node(first);
    const ReplicaId absent(4);
    nodes.where[absent] = behind;
    std::vector voters{ReplicaId(second), ReplicaId(behind), absent};
    std::ranges::sort(voters);
    REQUIRE(one.group->change({voters}).ok());
    nodes.pass(1);
    one.group->state_damaged("a record");
    nodes.away.clear();
    CHECK(nodes.leader() == second);
    nodes.pass(30);
    CHECK(nodes.node(behind).machine.number(1) == 15);
}

TEST_CASE("a snapshot that was unreadable is loaded although the next one is half there", "[R11]") {
    CutNodes nodes;
    nodes.send_snapshots_slowly();
    const uint32_t first = nodes.leader();
    const uint32_t second = nodes.follower();
    const uint32_t third = 6 - first - second;
    Node& one = nodes.restart_without_state(second);
    one.machine.unreadable = true;
    nodes.begin_snapshot(one);
    nodes.settle();
    REQUIRE(one.group->failure().starts_with("cannot load the snapshot"));
    nodes.begin_snapshot(one);
    nodes.restart_without_state(first);
    nodes.restart_without_state(third);
    one.machine.unreadable = false;
    CHECK(nodes.leader() == second);
    CHECK(one.machine.number(1) == 10);
}

TEST_CASE("a stateless replica makes room for a snapshot without giving up its log", "[R11]") {
    CutNodes nodes({.volume = 100});
    nodes.send_snapshots_slowly();
    const uint32_t number = nodes.follower();
    Node& one = nodes.node(number);
    one.machine.set_stored_bytes(50);
    one.group->state_damaged("a record");
    for (const int generations_left : {1, 0}) {
        nodes.begin_snapshot(one);
        one.disk_percent = 98;
        one.disk.check();
        nodes.pass(5);
        CHECK(one.generations() == generations_left);
        CHECK(one.group->health() == GroupHealth::Stateless);
        one.disk_percent = 0;
    }
    nodes.pass(100);
    CHECK(one.group->health() == GroupHealth::Sound);
    CHECK(one.machine.number(1) == 10);
}

TEST_CASE("the pause after a failed read doubles, and is forgotten when reads work") {
    raft::ReadBackoff backoff;
    const auto pause = [&backoff] {
        backoff.failed();
        uint32_t ticks = 0;
        for (; backoff.waiting(); ++ticks)
            backoff.tick();
        return ticks;
    };
    for (const uint32_t expected : {1U, 2U, 4U, 8U, 16U, 32U, 50U, 50U})
        CHECK(pause() == expected);
    for (uint32_t tick = 0; tick < raft::ReadBackoff::kTicksMax; ++tick)
        backoff.tick();
    CHECK(pause() == 1);
}

}  // namespace quorate::cluster::test::stateless_test
