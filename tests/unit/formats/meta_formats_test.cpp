#include <set>

#include "cluster/group/group_ids.h"
#include "cluster/meta/meta_state.h"
#include "cluster/meta/replica_id.h"
#include "proto/base/hash.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"
#include "tests/unit/meta/user_texts.h"

namespace quorate::cluster::formats {
namespace {

constexpr const char* kMetaCommandsFile = "cdd5ea1/meta_commands.txt";
constexpr const char* kMetaRecordsFile = "cdd5ea1/meta_records.txt";

void add_meta(GoldenLines& lines, const std::string& name, const MetaCommandBody& body) {
    lines.push_back({name, {}});
    encode_meta_command(lines.back().bytes, 1000 + lines.size(), body);
}

void add_founding(GoldenLines& lines) {
    FormCluster form;
    form.cluster_id = 77;
    form.layout.shards = 1;
    form.layout.topic_hash_levels = 2;
    form.replication_factor = 3;
    for (const char* name : {"n1", "n2", "n3", "n4"})
        form.nodes.push_back(make<FoundingNode>([&](auto& v) {
            v.name = name;
            v.address = name;
        }));
    for (const GroupId group : {kMetaGroup, kWildcardsGroup, group_of(ShardId(0))}) {
        form.groups.push_back(make<FoundingGroup>([&](auto& v) {
            v.group = group;
            v.voters = {NodeId(2), NodeId(1), NodeId(3)};
        }));
    }
    form.groups.front().learners.emplace_back(4);
    add_meta(lines, "FormCluster", form);
    for (uint32_t node = 1; node <= 4; ++node) {
        const std::string address = "host" + std::to_string(node) + ":7400";
        add_meta(lines, "StartNode." + std::to_string(node), make<StartNode>([&](auto& v) {
                     v.node = NodeId(node);
                     v.address = address;
                     v.feature_level = 3;
                 }));
    }
}

void add_node_changes(GoldenLines& lines) {
    add_meta(lines, "JoinNode.5", make<JoinNode>([&](auto& v) {
                 v.name = "n5";
                 v.address = "host5:7400";
             }));
    add_meta(lines, "JoinNode.6", make<JoinNode>([&](auto& v) {
                 v.name = "n6";
                 v.address = "host6:7400";
             }));
    add_meta(lines, "DrainNode.2", make<DrainNode>([&](auto& v) {
                 v.node = NodeId(2);
                 v.note = "kernel";
             }));
    add_meta(lines, "DrainNode.3", make<DrainNode>([&](auto& v) {
                 v.node = NodeId(3);
                 v.note = "disk";
             }));
    add_meta(lines, "UndrainNode", make<UndrainNode>([&](auto& v) { v.node = NodeId(2); }));
    add_meta(lines, "DecommissionNode", make<DecommissionNode>([&](auto& v) {
                 v.node = NodeId(5);
                 v.note = "retired";
                 v.force = true;
             }));
    add_meta(lines, "NodeGone", make<NodeGone>([&](auto& v) { v.node = NodeId(5); }));
    add_meta(lines, "ForgetNode", make<ForgetNode>([&](auto& v) { v.node = NodeId(6); }));
}

void add_group_changes(GoldenLines& lines) {
    const GroupId shard = group_of(ShardId(0));
    add_meta(lines, "PlaceGroup", make<PlaceGroup>([&](auto& v) {
                 v.group = shard;
                 v.version = 1;
                 v.voters = {NodeId(1), NodeId(2), NodeId(4)};
                 v.learners.emplace_back(3);
             }));
    Configured configured;
    configured.group = shard;
    configured.index = LogIndex(42);
    configured.configuration.voters = {replica_id(NodeId(1), 1), replica_id(NodeId(2), 1),
                                       replica_id(NodeId(4), 2)};
    configured.configuration.outgoing = {replica_id(NodeId(1), 1), replica_id(NodeId(2), 1),
                                         replica_id(NodeId(3), 1)};
    add_meta(lines, "Configured", configured);
    add_meta(lines, "ReplaceReplica", make<ReplaceReplica>([&](auto& v) {
                 v.group = kWildcardsGroup;
                 v.replica = replica_id(NodeId(2), 1);
             }));
    add_meta(lines, "SetReplication", make<SetReplication>([&](auto& v) { v.factor = 5; }));
    add_meta(lines, "IncarnationDown", make<IncarnationDown>([&](auto& v) {
                 v.incarnation = make_incarnation(NodeId(4), 1);
             }));
}

void add_user_changes(GoldenLines& lines) {
    add_meta(lines, "PutUser.alice", make<PutUser>([&](auto& v) {
                 v.name = "alice";
                 v.text = "old hash";
             }));
    add_meta(lines, "PutUser.bob", make<PutUser>([&](auto& v) {
                 v.name = "bob";
                 v.text = "hash";
             }));
    add_meta(lines, "ReplaceUser", make<ReplaceUser>([&](auto& v) {
                 v.name = "alice";
                 v.text = "new hash";
                 v.was = hash64("old hash");
             }));
    add_meta(lines, "RemoveUser", make<RemoveUser>([&](auto& v) { v.name = "bob"; }));
    add_meta(lines, "PutRules.devices", make<PutRules>([&](auto& v) {
                 v.name = "devices";
                 v.text = "allow";
             }));
    add_meta(lines, "PutRules.guests", make<PutRules>([&](auto& v) {
                 v.name = "guests";
                 v.text = "deny";
             }));
    add_meta(lines, "RemoveRules", make<RemoveRules>([&](auto& v) { v.name = "guests"; }));
}

TEST_CASE("Meta commands encode to the bytes of cdd5ea1", "[formats]") {
    GoldenLines lines;
    add_founding(lines);
    add_node_changes(lines);
    add_group_changes(lines);
    add_user_changes(lines);
    check_golden(kMetaCommandsFile, lines);
}

TEST_CASE("The meta command of feature level 5 keeps its bytes", "[formats]") {
    GoldenLines lines;
    add_meta(lines, "RenameNode", RenameNode{NodeId(1), "n1"});
    check_golden("level5/meta_commands.txt", lines);
    const std::string bytes = golden_bytes("level5/meta_commands.txt", "RenameNode");
    const auto command = decode_meta_command(bytes);
    REQUIRE(command.ok());
    CHECK(std::get<RenameNode>(command->body).node == NodeId(1));
    CHECK(std::get<RenameNode>(command->body).name == "n1");
}

TEST_CASE("The meta commands of feature level 16 keep their bytes", "[formats]") {
    GoldenLines lines;
    add_meta(lines, "ChangeUsers", ChangeUsers{{{"alice", "hash"}, {"bob", std::nullopt}}});
    add_meta(lines, "ChangeRules", ChangeRules{{{"new", "allow"}, {"old", std::nullopt}}});
    check_golden("level16/meta_commands.txt", lines);
}

TEST_CASE("The meta command that raises an old cluster's level keeps its bytes", "[formats]") {
    GoldenLines lines;
    add_meta(lines, "RaiseLevel", RaiseLevel{});
    check_golden("level18/meta_commands.txt", lines);
    const auto command =
        decode_meta_command(golden_bytes("level18/meta_commands.txt", "RaiseLevel"));
    REQUIRE(command.ok());
    CHECK(std::holds_alternative<RaiseLevel>(command->body));
}

TEST_CASE("All 18 meta commands of cdd5ea1 decode and encode to the same bytes", "[formats]") {
    std::set<std::size_t> kinds;
    for (const GoldenLine& line : read_golden(kMetaCommandsFile)) {
        INFO(line.name);
        const auto command = decode_meta_command(line.bytes);
        REQUIRE(command.ok());
        kinds.insert(command->body.index());
        std::string again;
        encode_meta_command(again, command->token, command->body);
        CHECK(to_hex(again) == to_hex(line.bytes));
    }
    CHECK(kinds.size() == 18);
}

TEST_CASE("Applying the meta commands of cdd5ea1 writes its records", "[formats]") {
    MetaState state;
    storage::MemoryStateStore store;
    for (const GoldenLine& line : read_golden(kMetaCommandsFile)) {
        INFO(line.name);
        storage::StateBatch batch;
        const auto answer = state.apply(line.bytes, batch);
        REQUIRE(answer.ok());
        REQUIRE(answer->code == MetaCode::Applied);
        REQUIRE(store.write(batch).ok());
    }
    check_golden(kMetaRecordsFile, dump_records(store));

    MetaState loaded;
    REQUIRE(loaded.load(store).ok());
    CHECK(loaded.digest() == state.digest());
}

TEST_CASE("The meta records of cdd5ea1 load whole", "[formats]") {
    storage::MemoryStateStore store;
    fill_store(store, read_golden(kMetaRecordsFile));
    MetaState state;
    REQUIRE(state.load(store).ok());

    CHECK(state.cluster_id() == 77);
    CHECK(state.cluster().layout.topic_hash_levels == 2);
    CHECK(state.cluster().replication_factor == 5);
    CHECK(state.cluster().feature_level == 3);
    CHECK(state.cluster().next_node == NodeId(7));
    REQUIRE(state.nodes().size() == 5);
    CHECK(state.node(NodeId(1))->address == "host1:7400");
    CHECK(state.node(NodeId(2))->state == NodeState::Active);
    CHECK(state.node(NodeId(3))->state == NodeState::Draining);
    CHECK(state.node(NodeId(3))->note == "disk");
    CHECK(state.down(make_incarnation(NodeId(4), 1)));
    CHECK(state.node(NodeId(5))->state == NodeState::Gone);
    REQUIRE(state.groups().size() == 3);
    CHECK(state.group(kMetaGroup)->learners.size() == 1);
    CHECK(state.group(kWildcardsGroup)->voided.size() == 1);
    CHECK(state.group(group_of(ShardId(0)))->configured_index == LogIndex(42));
    CHECK(state.group(group_of(ShardId(0)))->configured.joint());
    CHECK((texts_of(*state.users()) == MetaTexts{{"alice", "new hash"}}));
    CHECK((*state.rules() == MetaRules{{"devices", "allow"}}));
}

}  // namespace
}  // namespace quorate::cluster::formats
