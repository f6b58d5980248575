// A group with several replicas, each with stores of its own, turn by turn and without threads:
// snapshots, reads, hand-overs.
#include <fstream>
#include <optional>

#include "proto/base/log.h"
#include "proto/base/metrics.h"
#include "tests/unit/catch.h"
#include "tests/unit/group/replicated_nodes.h"
#include "tests/unit/storage/temp_dir.h"

using namespace quorate;
using cluster::Group;
using cluster::GroupHealth;
using cluster::GroupOptions;
using cluster::test::kGroup;
using cluster::test::Node;
using cluster::test::Nodes;
using sim::ToyMachine;

TEST_CASE("a replica that missed what was cut gets the state, and keeps it over a restart [R-8]") {
    Nodes nodes;
    nodes.propose(5);
    const uint32_t away = nodes.follower();
    nodes.away = {away};
    nodes.propose(30);
    Node& leader = nodes.elect();
    nodes.cut(leader);
    nodes.away.clear();
    nodes.pass(30);
    Node& one = nodes.node(away);
    CHECK(one.machine.number(1) == 35);
    CHECK(one.machine.digest() == leader.machine.digest());
    CHECK(one.generations() == 1);
    nodes.propose(3);
    CHECK(one.machine.number(1) == 38);
    // A power loss: the log and the flushed state agree on the new generation.
    Random random(1);
    one.log.crash(random);
    one.state.crash(random);
    nodes.start(away);
    CHECK(one.group->health() == GroupHealth::Sound);
    CHECK(one.machine.number(1) >= 35);
    nodes.pass(30);
    CHECK(one.machine.digest() == nodes.elect().machine.digest());
    CHECK(one.machine.number(1) == 38);
}

TEST_CASE("the machine of a leader hears of the end while that one's clock still runs") {
    Nodes nodes;
    nodes.propose(1);
    Node& leader = nodes.elect();
    const auto ahead = [&] {
        return nodes.clock.time - std::chrono::milliseconds(leader.group->time().value());
    };
    const auto before = ahead();
    std::optional<std::chrono::nanoseconds> then;
    leader.machine.on_end = [&] { then = ahead(); };
    SECTION("its followers are gone") {
        for (const auto& [number, node] : nodes.nodes) {
            if (node.get() == &leader) nodes.away = {number};
        }
        nodes.pass(100);
    }
    SECTION("it fails") {
        nodes.clock.time += std::chrono::minutes(1);
        leader.group->renounce();
    }
    CHECK(then == before);
}

TEST_CASE("until its one write is durable a snapshot has changed nothing [R-8, Raft 3.8]") {
    Nodes nodes;
    nodes.propose(5);
    const uint32_t away = nodes.follower();
    nodes.away = {away};
    nodes.propose(30);
    nodes.cut(nodes.elect());
    Node& one = nodes.node(away);
    Node& leader = nodes.elect();
    // Everything but the last write.
    nodes.away.clear();
    for (int i = 0; i < 400 && one.machine.number(1) < 35; ++i) {
        nodes.clock.time += std::chrono::milliseconds(10);
        while (leader.runner->turn() || leader.write_one())
            continue;
        while (!leader.out.empty()) {
            const raft::Message message = leader.out.front();
            leader.out.pop_front();
            if (message.to == ReplicaId(away)) one.group->step(message);
        }
        one.runner->turn();
        if (one.machine.number(1) >= 35) break;
        one.write_one();
        while (!one.out.empty()) {
            leader.group->step(one.out.front());
            one.out.pop_front();
        }
    }
    REQUIRE(one.machine.number(1) == 35);
    Random random(1);
    one.log.crash(random);
    nodes.start(away);
    CHECK(one.group->health() == GroupHealth::Sound);
    CHECK(one.machine.number(1) == 5);
    nodes.pass(30);
    CHECK(one.machine.number(1) == 35);
}

TEST_CASE(
    "a second snapshot before the first one's write voids nothing that is still named [R-8]") {
    Nodes nodes;
    nodes.propose(5);
    const uint32_t away = nodes.follower();
    nodes.away = {away};
    Node& one = nodes.node(away);
    Node& leader = nodes.elect();
    const auto install = [&] {
        nodes.propose(10);
        cluster::SnapshotReader reader(leader.group->state());
        raft::InstallSnapshot chunk;
        chunk.snapshot = {EntryId{leader.group->applied(), leader.group->term()},
                          Nodes::options(1).configuration};
        chunk.transfer = raft::TransferId(leader.group->applied().value());
        chunk.data = *reader.next(1'000'000);
        chunk.done = reader.done();
        one.group->step(
            raft::Message{leader.group->leader(), ReplicaId(away), leader.group->term(), chunk});
        while (one.runner->turn())
            continue;
    };
    install();
    install();
    CHECK(one.machine.number(1) == 25);
    REQUIRE(one.write_one());
    REQUIRE(one.state.flush().ok());
    Random random(1);
    one.log.crash(random);
    nodes.start(away);
    CHECK(one.group->health() == GroupHealth::Sound);
    CHECK(one.machine.number(1) >= 5);
    nodes.away.clear();
    nodes.pass(30);
    CHECK(one.machine.number(1) == 25);
}

TEST_CASE("nothing stays of a snapshot that did not come to its end [R-8]") {
    Nodes nodes;
    nodes.propose(5);
    const uint32_t away = nodes.follower();
    nodes.away = {away};
    nodes.propose(10);
    Node& one = nodes.node(away);
    const Group& leader = *nodes.elect().group;
    const auto begin = [&](uint64_t transfer) {
        cluster::SnapshotReader reader(nodes.elect().group->state());
        const SharedBytes whole = *reader.next(1'000'000);
        raft::InstallSnapshot chunk;
        chunk.snapshot = {EntryId{leader.applied(), leader.term()},
                          Nodes::options(1).configuration};
        chunk.transfer = raft::TransferId(transfer);
        chunk.data = SharedBytes(as_bytes(whole.text().substr(0, whole.size() - 1)));
        one.group->step(raft::Message{leader.leader(), ReplicaId(away), leader.term(), chunk});
        while (one.runner->turn())
            continue;
    };
    begin(1);
    CHECK(one.generations() == 2);
    begin(2);
    CHECK(one.generations() == 2);
    one.group->state_damaged("by a test");
    CHECK(one.generations() == 1);
}

TEST_CASE("a snapshot that does not verify is dropped, logged and counted [R-8]") {
    const test::TempDir folder;
    LogOptions options;
    options.file = folder.path() + "/log";
    const auto logger = Logger::open(options);
    const Log log(**logger, "groups");
    Metrics metrics;
    Nodes nodes;
    nodes.propose(5);
    const uint32_t away = nodes.follower();
    Node& one = nodes.node(away);
    one.logger = &log;
    one.metrics = &metrics.make_shard();
    nodes.start(away);
    nodes.away = {away};
    nodes.propose(10);
    Node& leader = nodes.elect();
    nodes.cut(leader);

    cluster::SnapshotReader reader(leader.group->state());
    std::string bytes(reader.next(1'000'000)->text());
    bytes[bytes.size() / 2] ^= 1;
    const Term term = leader.group->term();
    raft::InstallSnapshot chunk;
    chunk.snapshot = {EntryId{leader.group->applied(), term}, Nodes::options(1).configuration};
    chunk.transfer = raft::TransferId(1);
    chunk.data = SharedBytes(as_bytes(bytes));
    chunk.done = true;
    one.group->step(raft::Message{leader.group->leader(), ReplicaId(away), term, chunk});
    nodes.settle();
    CHECK(one.machine.number(1) == 5);
    CHECK(one.generations() == 1);
    CHECK(metrics.value<Metric::RaftSnapshots>(ResultLabel::Failed) == 1);
    (*logger)->flush();
    std::string line;
    std::getline(std::ifstream(options.file), line);
    CHECK(line.find("snapshot failed verification") != std::string::npos);

    nodes.away.clear();
    nodes.pass(60);
    CHECK(one.machine.digest() == leader.machine.digest());
}

TEST_CASE("a leader knows how far followers are behind, and how long an entry waits") {
    Nodes nodes;
    nodes.propose(3);
    const Node& leader = nodes.elect();
    nodes.away = {nodes.follower()};
    nodes.propose(5);
    CHECK(leader.group->lag() == 5);
    CHECK(leader.group->unreplicated() == 0);
    CHECK(leader.group->uncommitted_since().count() == 0);
    nodes.away = {1, 2, 3};
    REQUIRE(leader.group->propose(ToyMachine::command(1, 9, "waits")).ok());
    nodes.settle();
    CHECK(leader.group->uncommitted_since() == nodes.clock.time);
    nodes.away.clear();
    nodes.pass(30);
    for (const auto& [number, node] : nodes.nodes) {
        CHECK(node->group->lag() == 0);
        CHECK(node->group->unreplicated() == 0);
        CHECK(node->group->uncommitted_since().count() == 0);
    }
}

TEST_CASE("a leader whose disk is nearly full hands over before it refuses") {
    Nodes nodes;
    nodes.propose(3);
    Node& leader = nodes.elect();
    leader.disk_percent = 95;
    nodes.pass(5);
    CHECK_FALSE(leader.group->leading());
    nodes.propose(3);
    CHECK(leader.machine.number(1) == 6);
    // It does not come back while it is full, and everybody serves when all are.
    nodes.pass(300);
    CHECK_FALSE(leader.group->leading());
    for (auto& [number, node] : nodes.nodes) {
        node->disk_percent = 95;
    }
    nodes.pass(50);
    Node& other = nodes.elect();
    nodes.pass(300);
    CHECK(other.group->leading());
    CHECK(other.group->propose(ToyMachine::command(1, 99, "x")).error().code ==
          ErrorCode::LimitExceeded);
    CHECK(other.group->propose(ToyMachine::command(1, 7, "x"), cluster::Growth::Frees).ok());
}

TEST_CASE("a leader refuses growth unless a majority has room for it") {
    Nodes nodes;
    nodes.propose(3);
    Node& leader = nodes.elect();
    const auto propose = [&](cluster::Growth growth) {
        return leader.group->propose(ToyMachine::command(2, 1, "x"), growth).ok();
    };
    for (uint32_t number = 1; number <= 3; ++number) {
        if (&nodes.node(number) != &leader) nodes.node(number).disk_percent = 92;
    }
    nodes.pass(10);
    CHECK_FALSE(propose(cluster::Growth::Grows));
    CHECK(propose(cluster::Growth::Frees));
    nodes.node(nodes.follower()).disk_percent = 50;
    nodes.pass(10);
    CHECK(propose(cluster::Growth::Grows));
}

TEST_CASE("a follower whose disk is full to the stop takes no entries, and catches up later") {
    Nodes nodes;
    nodes.propose(3);
    const uint32_t number = nodes.follower();
    Node& one = nodes.node(number);
    one.disk_percent = 98;
    nodes.pass(5);
    nodes.propose(10);
    CHECK(one.machine.number(1) == 3);
    CHECK(one.runner->counters().appends_refused > 0);
    // Nor a snapshot; it is no reason to stand for election either.
    nodes.cut(nodes.elect());
    const Term term = one.group->term();
    nodes.pass(50);
    CHECK(one.machine.number(1) == 3);
    CHECK(one.group->term() == term);
    one.disk_percent = 50;
    nodes.pass(50);
    CHECK(one.machine.number(1) == 13);
}

TEST_CASE("a read is answered when a quorum vouched and the machine holds what was committed") {
    Nodes nodes;
    nodes.propose(3);
    Node& leader = nodes.elect();
    std::vector<bool> answers;
    const auto note = [&answers](bool confirmed) { answers.push_back(confirmed); };
    CHECK(nodes.node(nodes.follower()).group->read(note).error().code == ErrorCode::NotLeader);
    REQUIRE(leader.group->read(note).ok());
    leader.runner->turn();
    CHECK(answers.empty());
    nodes.settle();
    CHECK(answers == std::vector<bool>{true});
    nodes.away = {1, 2, 3};
    REQUIRE(leader.group->read(note).ok());
    nodes.pass(40);
    CHECK(answers == std::vector<bool>{true, false});
}

TEST_CASE("proposals are refused while leadership is handed over, and go on if that fails") {
    Nodes nodes;
    nodes.propose(3);
    Node& leader = nodes.elect();
    const uint32_t next = nodes.follower();
    nodes.away = {next};
    REQUIRE(leader.group->propose(ToyMachine::command(1, 4, "gathered")).ok());
    REQUIRE(leader.group->transfer(ReplicaId(next)).ok());
    CHECK(leader.group->propose(ToyMachine::command(1, 5, "x")).error().code ==
          ErrorCode::Unavailable);
    nodes.pass(15);
    CHECK(leader.group->leading());
    CHECK(leader.machine.number(1) == 4);
    nodes.away.clear();
    nodes.pass(5);
    REQUIRE(leader.group->transfer(ReplicaId(next)).ok());
    nodes.pass(3);
    CHECK(nodes.node(next).group->leading());
}

TEST_CASE("a cut keeps the configuration of where the log begins") {
    Nodes nodes;
    nodes.propose(3);
    raft::Configuration next = Nodes::options(1).configuration;
    Node& leader = nodes.elect();
    std::erase(next.voters, ReplicaId(nodes.follower()));
    REQUIRE(leader.group->change(next).ok());
    nodes.pass(5);
    nodes.propose(5);
    nodes.cut(leader);
    const auto number = leader.group->leader().value();
    nodes.start(static_cast<uint32_t>(number));
    CHECK(leader.group->health() == GroupHealth::Sound);
    CHECK(leader.group->configuration() == next);
    CHECK(leader.machine.number(1) == 8);
}

TEST_CASE("a disk that is busy with what other nodes lead keeps no command of this one waiting") {
    ToyMachine machine;
    Nodes nodes;
    Node& leader = nodes.elect();
    const uint32_t number = nodes.follower();
    Node& node = nodes.node(number);
    GroupOptions options;
    options.id = GroupId(17);
    const auto led = node.runner->add(options, machine);
    REQUIRE(led.ok());
    nodes.settle();
    REQUIRE((*led)->leading());
    // An entry of the other group, and so a write.
    const auto hear = [&] {
        REQUIRE(leader.group->propose(ToyMachine::command(1, ++nodes.proposed, "x")).ok());
        leader.runner->turn();
        REQUIRE(leader.write_one());
        for (const raft::Message& message : std::exchange(leader.out, {})) {
            if (nodes.where.at(message.to) == number) node.group->step(message);
        }
        node.runner->turn();
    };
    for (int i = 0; i < 3; ++i)
        hear();
    REQUIRE(node.waiting.size() == 3);
    REQUIRE((*led)->propose(ToyMachine::command(1, 1, "y")).ok());
    for (int i = 0; i < 5; ++i) {
        hear();
        REQUIRE(node.write_one());
    }
    CHECK(machine.number(1) == 1);
}
