// All disks of a group return to copies from different moments.
#include <array>
#include <cstdint>

#include "cluster/mutants.h"
#include "cluster/raft/mutants.h"
#include "proto/base/metrics.h"
#include "tests/unit/catch.h"
#include "tests/unit/group/replicated_nodes.h"

namespace quorate::cluster::test {
namespace {

// Two replicas have 5 commands. The newest has 10, the last 5 of them from a later term.
struct RestoredNodes : Nodes {
    explicit RestoredNodes(uint32_t which) : newest(which) {
        propose(5);
        const std::array writes{node(1).log_writes, node(2).log_writes, node(3).log_writes};
        REQUIRE(elect().group->transfer(ReplicaId(follower())).ok());
        pass(3);
        propose(5);
        cold_start_ticks = GroupOptions::kColdStartTicks;
        for (uint32_t number = 1; number <= 3; ++number) {
            Node& each = node(number);
            if (number != newest) {
                each.state.crash(std::size_t{0});
                each.log.forget_writes(each.log_writes - writes.at(number - 1));
            }
            start(number);
        }
    }

    // The older two go on alone. Whether the newest then stops, and keeps what it has.
    bool newest_stops_after(int commands, bool log_cut) {
        away = {newest};
        proposed = 5;
        propose(commands);
        if (log_cut) cut(elect());
        const uint64_t before = node(newest).state.digest();
        away.clear();
        pass(50);
        return node(newest).group->health() == GroupHealth::Diverged &&
               node(newest).state.digest() == before;
    }

    uint32_t newest;
};

bool newest_always_wins() {
    for (uint32_t newest = 1; newest <= 3; ++newest) {
        RestoredNodes nodes(newest);
        nodes.away = {newest};
        nodes.pass(22);
        nodes.away.clear();
        nodes.pass(50);
        for (uint32_t number = 1; number <= 3; ++number) {
            if (nodes.node(number).machine.number(1) != 10) return false;
        }
    }
    return true;
}

template <typename Mutant, typename Play>
void check_caught(Mutant& active, Mutant mutant, const Play& play) {
    if (!kWithMutants) return;
    active = mutant;
    CHECK_FALSE(play());
    active = Mutant::None;
}

TEST_CASE("the newest of restored disks wins if they start at about the same time", "[R-8]") {
    CHECK(newest_always_wins());
    check_caught(raft::active_mutant, raft::Mutant::FirstMajorityElects, newest_always_wins);
}

TEST_CASE("a replica whose committed entries conflict with its leader's is kept", "[R-8]") {
    RestoredNodes nodes(GENERATE(1U, 2U, 3U));
    const int commands = GENERATE(0, 2, 5, 20);
    CHECK(nodes.newest_stops_after(commands, GENERATE(false, true)));
    CHECK_FALSE(
        nodes.node(nodes.newest).group->rejoin(ReplicaId(9), Nodes::options(1).configuration).ok());
    nodes.propose(1);
    CHECK(nodes.elect().machine.number(1) == nodes.proposed);
}

TEST_CASE("a conflict shows in the log, in spite of equal terms, and in a snapshot", "[R-8]") {
    const auto in_log = [] { return RestoredNodes(1).newest_stops_after(20, false); };
    const auto in_snapshot = [] { return RestoredNodes(1).newest_stops_after(20, true); };
    CHECK((in_log() && in_snapshot()));
    check_caught(raft::active_mutant, raft::Mutant::ConflictIgnored, in_log);
    check_caught(raft::active_mutant, raft::Mutant::TermReusedAfterRestart, in_log);
    check_caught(rule_mutant, RuleMutant::SnapshotHidesConflict, in_snapshot);
}

TEST_CASE("a restored replica that is merely behind catches up, also by a snapshot", "[R-8]") {
    RestoredNodes nodes(1);
    nodes.away = {3};
    nodes.propose(20);
    if (GENERATE(false, true)) nodes.cut(nodes.elect());
    nodes.away.clear();
    nodes.pass(50);
    CHECK(nodes.node(3).machine.number(1) == 30);
}

TEST_CASE("an election skips terms after a lost quorum, and not after a lost leader", "[R-8]") {
    RestoredNodes nodes(1);
    const auto term_step = [&nodes](int ticks_without_quorum) {
        nodes.propose(1);
        const Group& leader = *nodes.elect().group;
        const uint64_t before = leader.term().value();
        nodes.away = {1, 2, 3};
        nodes.pass(ticks_without_quorum);
        nodes.away = {static_cast<uint32_t>(leader.self().value())};
        nodes.pass(50);
        nodes.away.clear();
        nodes.pass(20);
        return nodes.elect().group->term().value() - before;
    };
    CHECK(term_step(0) < 10);
    CHECK(term_step(60) >= raft::kTermsSkippedMin);
}

TEST_CASE("messages that no correct replica sends are reported") {
    Metrics metrics;
    Nodes nodes;
    for (uint32_t number = 1; number <= 3; ++number) {
        nodes.node(number).metrics = &metrics.make_shard();
        nodes.start(number);
    }
    nodes.propose(5);
    Group& leader = *nodes.elect().group;
    uint64_t count = 0;
    for (const raft::MessageBody& body : std::initializer_list<raft::MessageBody>{
             raft::Heartbeat{}, raft::AppendEntries{}, raft::InstallSnapshot{},
             raft::AppendEntries{{LogIndex(1), Term(99)}, {}, {}},
             raft::AppendEntriesReply{true, LogIndex(99), {}}}) {
        leader.step({ReplicaId(nodes.follower()), leader.self(), leader.term(), body});
        nodes.settle();
        CHECK(metrics.total(Metric::RaftViolations) == ++count);
    }
}

}  // namespace
}  // namespace quorate::cluster::test
