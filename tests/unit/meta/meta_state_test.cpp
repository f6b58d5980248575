#include "cluster/meta/meta_state.h"

#include "cluster/topics/state_key.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "tests/unit/meta/meta_harness.h"
#include "tests/unit/meta/user_texts.h"

namespace quorate::cluster {
namespace {

using test::form_of;
using test::Meta;

constexpr GroupId kShard{16};

TEST_CASE("Nothing is handed out before the cluster is formed, and it is formed once") {
    Meta meta;
    CHECK(meta.code(JoinNode{"a", "h:1"}) == MetaCode::NotFormed);
    CHECK(meta.ask(form_of({"n1"}, 1, 2, 77)).cluster_id == 77);
    CHECK(meta.code(form_of({"n1"}, 1, 2, 77)) == MetaCode::Applied);
    CHECK(meta.code(form_of({"n1"}, 1, 2, 78)) == MetaCode::Exists);
    CHECK(meta.state.cluster_id() == 77);
    CHECK(meta.state.cluster().layout.shards == 2);
    CHECK(meta.state.group(kShard)->voters == std::vector{replica_id(NodeId(1), 1)});
    CHECK(meta.state.group(kShard)->settled());
}

TEST_CASE("A founding set that no cluster could have is refused and changes nothing") {
    Meta meta;
    auto refused = [&](FormCluster form) {
        return meta.code(form) == MetaCode::Invalid && meta.state.cluster_id() == 0 &&
               meta.state.nodes().empty();
    };
    CHECK(refused(form_of({"a", "a"}, 1, 1)));
    CHECK(refused(form_of({"a", "b"}, 2, 1)));  // an even number of voters
    CHECK(refused(form_of({}, 1, 1)));
    CHECK(refused(form_of({"a"}, 1, 0)));
    CHECK(refused(form_of({"a"}, 1, 1, 0)));
    CHECK(refused(form_of({""}, 1, 1)));
    CHECK(refused(form_of({"a"}, 1, MetaState::kGroupsMax)));
    FormCluster form = form_of({"a"}, 1, 2);
    form.groups.pop_back();
    CHECK(refused(form));
    form.groups.push_back(form.groups.front());
    CHECK(refused(form));
    form = form_of({"a"}, 1, 1);
    form.groups.back().voters = {NodeId(2)};
    CHECK(refused(form));
    form.groups.back().voters = {NodeId(1)};
    form.groups.back().learners = {NodeId(1)};
    CHECK(refused(form));
}

TEST_CASE("Incarnations rise, end the earlier ones, and a repeated request gets the same one",
          "[R-0]") {
    Meta meta;
    meta.ask(form_of({"n1"}, 1, 1));
    const NodeId node = meta.ask(JoinNode{"a", "h:1"}).node;
    const Incarnation first = meta.ask(StartNode{node, "h:1"}, 100).incarnation;
    CHECK(node_of(first) == node);
    CHECK(meta.ask(StartNode{node, "h:1"}, 100).incarnation == first);
    CHECK_FALSE(meta.state.down(first));
    const Incarnation second = meta.ask(StartNode{node, "h:1"}, 101).incarnation;
    CHECK(second > first);
    CHECK(meta.state.down(first));
    meta.ask(IncarnationDown{first});
    CHECK_FALSE(meta.state.down(second));
    CHECK(meta.code(ForgetNode{node}) == MetaCode::Running);
    meta.ask(IncarnationDown{second});
    CHECK(meta.state.down(second));
    CHECK(meta.code(IncarnationDown{second.next()}) == MetaCode::NotFound);
    CHECK(meta.code(ForgetNode{node}) == MetaCode::Applied);
    CHECK(meta.ask(JoinNode{"b", "h:1"}).node > node);
}

TEST_CASE("A repeated join gets the same node, also after the node has started") {
    Meta meta;
    meta.ask(form_of({"n1"}, 1, 1));
    const NodeId node = meta.ask(JoinNode{"a", "h:1"}, 500).node;
    meta.ask(StartNode{node, "h:1"});
    CHECK(meta.ask(JoinNode{"a", "h:1"}, 500).node == node);
    CHECK(meta.code(JoinNode{"a", "h:2"}) == MetaCode::Exists);
}

TEST_CASE("Limits are answers") {
    Meta meta;
    meta.ask(form_of({"n1"}, 1, 1));
    const std::string text(MetaState::kTextMax + 1, 'x');
    CHECK(meta.code(JoinNode{text, "h:1"}) == MetaCode::LimitExceeded);
    CHECK(meta.code(JoinNode{"a", text}) == MetaCode::LimitExceeded);
    CHECK(meta.code(StartNode{NodeId(1), text}) == MetaCode::LimitExceeded);
    CHECK(meta.code(DrainNode{NodeId(1), text}) == MetaCode::LimitExceeded);
    CHECK(meta.code(SetReplication{10}) == MetaCode::Invalid);
    CHECK(meta.code(SetReplication{5}) == MetaCode::Applied);
    CHECK(meta.state.cluster().replication_factor == 5);
    for (std::size_t i = 1; i < MetaState::kNodesMax; ++i)
        REQUIRE(meta.code(JoinNode{"x" + std::to_string(i), ""}) == MetaCode::Applied);
    CHECK(meta.code(JoinNode{"one-more", ""}) == MetaCode::LimitExceeded);
    CHECK(meta.code(ForgetNode{NodeId(9)}) == MetaCode::Applied);
    CHECK(meta.ask(JoinNode{"one-more", ""}).node == NodeId(MetaState::kNodesMax + 1));
}

TEST_CASE("From level 16, a node that joins takes the record of the oldest that has left") {
    for (const uint32_t level : {15U, 16U}) {
        Meta meta;
        meta.ask(form_of({"n1"}, 1, 1));
        meta.ask(StartNode{NodeId(1), "h:1", level});
        for (std::size_t i = 1; i < MetaState::kNodesMax; ++i) {
            const NodeId node = meta.ask(JoinNode{"x", ""}).node;
            meta.ask(DecommissionNode{node, "", true});
            REQUIRE(meta.code(NodeGone{node}) == MetaCode::Applied);
        }
        CHECK(meta.code(JoinNode{"x", ""}) ==
              (level == 16 ? MetaCode::Applied : MetaCode::LimitExceeded));
        CHECK((meta.state.node(NodeId(2)) == nullptr) == (level == 16));
        CHECK(meta.state.nodes().size() == MetaState::kNodesMax);
    }
}

TEST_CASE("A restart finds the same state, and nothing of before is left after a second load") {
    Meta meta;
    meta.found({"n1", "n2", "n3"}, 3, 4);
    const NodeId node = meta.ask(JoinNode{"a", "h:1"}).node;
    meta.ask(StartNode{node, "h:1"});
    const NodeId other = meta.ask(JoinNode{"b", "h:2"}).node;
    meta.ask(DrainNode{NodeId(2), "kernel"});
    meta.ask(PlaceGroup{kShard, 1, {NodeId(1), NodeId(2), node}, {other}});
    meta.ask(ReplaceReplica{kShard, replica_id(node, 1)});
    meta.ask(PutUser{"alice", "one"});
    meta.ask(PutUser{"bob", ""});
    meta.ask(RemoveUser{"alice"});
    meta.ask(PutRules{"plant", "rules"});
    meta.ask(PutRules{"office", "rules"});
    meta.ask(RemoveRules{"office"});
    MetaState again;
    REQUIRE(again.load(meta.store).ok());
    CHECK(again.digest() == meta.state.digest());
    meta.ask(JoinNode{"c", "h:3"});
    meta.ask(ForgetNode{NodeId(6)});
    CHECK(again.digest() != meta.state.digest());
    REQUIRE(again.load(meta.store).ok());
    CHECK(again.digest() == meta.state.digest());
    REQUIRE(again.load(storage::MemoryStateStore()).ok());
    CHECK(again.cluster_id() == 0);
    CHECK(again.nodes().empty());
    CHECK(again.users()->empty());
    CHECK(again.rules()->empty());
}

TEST_CASE("A user is replaced only while he is as he was read") {
    Meta meta;
    meta.found({"n1"}, 1, 1);
    CHECK(meta.code(ReplaceUser{"alice", "new", hash64("one")}) == MetaCode::Stale);
    meta.ask(PutUser{"alice", "two"});
    CHECK(meta.code(ReplaceUser{"alice", "new", hash64("one")}) == MetaCode::Stale);
    meta.ask(ReplaceUser{"alice", "new", hash64("two")});
    CHECK(texts_of(*meta.state.users()) == MetaTexts{{"alice", "new"}});
}

TEST_CASE("Users come, change and go, and who reads them keeps what he has") {
    Meta meta;
    CHECK(meta.code(PutUser{"alice", "one"}) == MetaCode::NotFormed);
    meta.found({"n1"}, 1, 1);
    CHECK(meta.code(RemoveUser{"alice"}) == MetaCode::NotFound);
    CHECK(meta.code(PutUser{"", "x"}) == MetaCode::Invalid);
    meta.ask(PutUser{"alice", "one"});
    const auto before = meta.state.users();
    meta.ask(JoinNode{"a", "h:1"});
    CHECK(meta.state.users() == before);
    meta.ask(PutUser{"alice", "two"});
    CHECK(texts_of(*before) == MetaTexts{{"alice", "one"}});
    CHECK(texts_of(*meta.state.users()) == MetaTexts{{"alice", "two"}});
    meta.ask(RemoveUser{"alice"});
    CHECK(meta.state.users()->user_count() == 0);
    const std::string text(MetaState::kTextMax + 1, 'x');
    CHECK(meta.code(PutUser{text, "x"}) == MetaCode::LimitExceeded);
    CHECK(meta.code(PutUser{"x", text}) == MetaCode::LimitExceeded);
}

TEST_CASE("A table of users equals a map, and its earlier versions stay as they were") {
    Random random(7);
    UserTable table;
    MetaTexts model;
    for (int round = 0; round < 60; ++round) {
        const MetaTexts before = model;
        const std::string text = std::to_string(round);
        std::vector<std::string> names(round % 2 == 0 ? 1 : 3000);
        std::vector<TextChange> changes;
        for (std::string& name : names) {
            name = std::to_string(random.below(4000));
            const bool puts = round < 20 && random.below(4) > 0;
            changes.push_back({name, puts ? std::optional<std::string_view>(text) : std::nullopt});
            model.erase(name);
            if (puts) model[name] = text;
        }
        const UserTable next = table.with(changes);
        REQUIRE((texts_of(table) == before && texts_of(next) == model));
        REQUIRE(next.user_count() == model.size());
        MetaTexts replayed = before;
        const std::size_t looked =
            next.entries().changes_since(table.entries(), [&](const auto* was, const auto* is) {
                REQUIRE((was == nullptr || is == nullptr || *was != *is));
                if (was != nullptr) REQUIRE(replayed.erase(was->first) == 1);
                if (is != nullptr) REQUIRE(replayed.insert(*is).second);
            });
        if (names.size() == 1) CHECK(looked <= 512);
        REQUIRE(replayed == model);
        table = next;
    }
}

TEST_CASE(
    "A batch needs the feature level, is applied whole or not at all, and leaves room for bans") {
    Meta meta;
    meta.ask(form_of({"n1"}, 1, 1));
    std::vector<std::string> names(kOtherNamesMax + 1);
    ChangeUsers fleet;
    for (std::string& name : names) {
        name = std::to_string(fleet.changes.size());
        fleet.changes.push_back({name, "x"});
    }
    CHECK(meta.code(fleet) == MetaCode::TooOld);
    meta.ask(StartNode{NodeId(1), "h:1"});
    CHECK(meta.code(ChangeUsers{{{"a", "x"}, {"", "x"}}}) == MetaCode::Invalid);
    CHECK(meta.code(ChangeRules{{{"a", "x"}, {"", "x"}}}) == MetaCode::Invalid);
    CHECK((meta.state.users()->empty() && meta.state.rules()->empty()));
    CHECK(meta.code(fleet) == MetaCode::Applied);
    CHECK(meta.code(PutUser{"#ban user 7", "1"}) == MetaCode::Applied);
    MetaState again;
    REQUIRE(again.load(meta.store).ok());
    CHECK(again.digest() == meta.state.digest());
    CHECK(again.users()->user_count() == names.size());
}

TEST_CASE("Lists of access rules are kept beside users, within bounds of their own") {
    Meta meta;
    meta.found({"n1"}, 1, 1);
    const std::string largest(MetaState::kRuleBytesMax, 'x');
    CHECK(meta.code(PutRules{"plant", largest}) == MetaCode::Applied);
    CHECK(meta.code(PutRules{"plant", largest + "x"}) == MetaCode::LimitExceeded);
    CHECK(meta.code(PutRules{"plant", ""}) == MetaCode::Invalid);
    CHECK(meta.code(PutRules{"", "x"}) == MetaCode::Invalid);
    CHECK(meta.code(RemoveRules{"office"}) == MetaCode::NotFound);
    CHECK(*meta.state.rules() == MetaRules{{"plant", largest}});
    CHECK(meta.state.users()->empty());
    for (std::size_t i = 1; i < MetaState::kRuleListsMax; ++i)
        REQUIRE(meta.code(PutRules{std::to_string(i), "x"}) == MetaCode::Applied);
    CHECK(meta.code(PutRules{"one-more", "x"}) == MetaCode::LimitExceeded);
    CHECK(meta.code(PutRules{"plant", "y"}) == MetaCode::Applied);
    CHECK(meta.code(RemoveRules{"plant"}) == MetaCode::Applied);
    CHECK_FALSE(meta.state.rules()->contains("plant"));
}

TEST_CASE("Damaged, contradicting and earlier records are errors that say so") {
    const auto load = [](std::string_view after_family, std::string_view value) {
        Meta meta;
        meta.ask(form_of({"n1"}, 1, 1));
        storage::StateBatch batch;
        batch.put(std::string("\x28") + std::string(after_family), value);
        REQUIRE(meta.store.write(batch).ok());
        MetaState state;
        return state.load(meta.store);
    };
    CHECK(load("", "\x02garbage").error().code == ErrorCode::Corrupt);
    CHECK(load("", "\x01garbage").error().message.find("earlier version") != std::string::npos);
    CHECK(load("\x01", "").error().code == ErrorCode::Corrupt);
    CHECK(load(std::string_view("\x01\0\0\0\x01", 5), "").error().code == ErrorCode::Corrupt);
    CHECK(load(std::string_view("\x02\0\0\0\x10", 5), "").error().code == ErrorCode::Corrupt);
    std::string node;
    RecordWriter out(node);
    write_record(out, MetaNode{});
    CHECK(load(std::string_view("\x01\0\0\0\x01", 5), node).error().message.find("inconsistent") !=
          std::string::npos);
    MetaState state;
    storage::StateBatch batch;
    CHECK_FALSE(state.apply("nonsense", batch).ok());
    CHECK(batch.empty());
}

TEST_CASE("Every command reads back, and no shorter bytes are one") {
    Meta meta;
    const std::vector<MetaCommandBody> bodies = {
        form_of({"n1", "n2"}, 1, 3),
        JoinNode{"a", "h:1"},
        StartNode{NodeId(3), "h:1"},
        IncarnationDown{Incarnation(7)},
        ForgetNode{NodeId(3)},
        SetReplication{5},
        DrainNode{NodeId(3), "why"},
        UndrainNode{NodeId(3)},
        DecommissionNode{NodeId(3), "why"},
        NodeGone{NodeId(3)},
        PlaceGroup{kShard, 4, {NodeId(1), NodeId(2)}, {NodeId(3)}},
        ReplaceReplica{kShard, ReplicaId(5)},
        Configured{kShard, LogIndex(8), {{ReplicaId(1)}, {ReplicaId(2)}, {ReplicaId(3)}}},
        PutUser{"alice", "hash"},
        RemoveUser{"alice"},
        PutRules{"plant", "rules"},
        RemoveRules{"plant"},
        ReplaceUser{"alice", "hash", 7},
        RenameNode{NodeId(3), "b"},
        ChangeConnector{"sink", "record", 7},
        SetZone{NodeId(3), "a"},
        ChangeUsers{{{"a", "x"}, {"b", std::nullopt}}},
        ChangeRules{{{"a", "x"}}},
        GrantRepair{NodeId(1), {{kMetaGroup, 2}}, Incarnation(5), Incarnation(4)},
        EndRepair{NodeId(1), {kMetaGroup}},
        StageChanges{
            7,
            6,
            1,
            99,
            {{RecordKind::User, "a", "w", false, "x", 3}, {RecordKind::Rules, "b", "w", true}}},
        SwitchStage{7, 2},
        DropStage{7, 2},
        RaiseLevel{},
        ChangeDefinitions{{{RecordKind::Rules, "b", "", false, "x", std::nullopt, 3, "t"}}},
    };
    REQUIRE(bodies.size() == std::variant_size_v<MetaCommandBody>);
    for (const MetaCommandBody& body : bodies) {
        std::string bytes;
        encode_meta_command(bytes, 9, body);
        const auto read = decode_meta_command(bytes);
        REQUIRE(read.ok());
        CHECK(read->body.index() == body.index());
        std::string again;
        encode_meta_command(again, read->token, read->body);
        CHECK(again == bytes);
        for (std::size_t size = 0; size < bytes.size(); ++size)
            CHECK_FALSE(decode_meta_command(std::string_view(bytes).substr(0, size)).ok());
        CHECK_FALSE(decode_meta_command(bytes + "x").ok());
    }
}

TEST_CASE("A connector is changed only at level 7, and while it is as it was read") {
    Meta meta;
    meta.ask(form_of({"n1"}, 1, 1));
    meta.ask(StartNode{NodeId(1), "h:1", 6});
    CHECK(meta.code(ChangeConnector{"sink", "one", 0}) == MetaCode::TooOld);
    meta.ask(StartNode{NodeId(1), "h:1", 7});
    const uint64_t without = meta.state.digest();
    const auto before = meta.state.connectors();
    CHECK(meta.code(ChangeConnector{"sink", "one", hash64("one")}) == MetaCode::Stale);
    CHECK(meta.code(ChangeConnector{"sink", "", 0}) == MetaCode::NotFound);
    CHECK(meta.state.connectors() == before);
    CHECK(meta.code(ChangeConnector{"sink", "one", 0}) == MetaCode::Applied);
    CHECK(before->empty());
    CHECK(meta.code(ChangeConnector{"sink", "two", 0}) == MetaCode::Stale);
    CHECK(meta.code(ChangeConnector{"sink", "two", hash64("one")}) == MetaCode::Applied);
    CHECK(meta.code(ChangeConnector{"sink", "", hash64("one")}) == MetaCode::Stale);
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(*meta.state.connectors() == MetaTexts{{"sink", "two"}});
    CHECK(meta.state.digest() != without);
    CHECK(meta.code(ChangeConnector{"sink", "", hash64("two")}) == MetaCode::Applied);
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(meta.state.digest() == without);
}

TEST_CASE("Connectors are limited in number and size") {
    Meta meta;
    meta.ask(form_of({"n1"}, 1, 1));
    meta.ask(StartNode{NodeId(1), "h:1"});
    const std::string largest(MetaState::kConnectorBytesMax, 'x');
    CHECK(meta.code(ChangeConnector{"", "x", 0}) == MetaCode::Invalid);
    CHECK(meta.code(ChangeConnector{"sink", largest + "x", 0}) == MetaCode::LimitExceeded);
    for (std::size_t i = 0; i < MetaState::kConnectorsMax; ++i)
        REQUIRE(meta.code(ChangeConnector{std::to_string(i), "x", 0}) == MetaCode::Applied);
    CHECK(meta.code(ChangeConnector{"one-more", "x", 0}) == MetaCode::LimitExceeded);
    CHECK(meta.code(ChangeConnector{"0", largest, hash64("x")}) == MetaCode::Applied);
    CHECK(meta.state.load(meta.store).ok());
}

TEST_CASE("A node is renamed only when every member understands the command") {
    Meta meta;
    REQUIRE(meta.code(form_of({"node-1", "b", "c"}, 3, 1)) == MetaCode::Applied);
    meta.ask(StartNode{NodeId(1), "h:1", 5});
    meta.ask(StartNode{NodeId(2), "h:2", 5});
    meta.ask(StartNode{NodeId(3), "h:3", 4});
    const uint64_t before = meta.state.digest();
    CHECK(meta.code(RenameNode{NodeId(1), "a"}) == MetaCode::TooOld);
    CHECK(meta.state.digest() == before);
    meta.ask(StartNode{NodeId(3), "h:3", 5});
    CHECK(meta.code(RenameNode{NodeId(1), "a"}) == MetaCode::Applied);
    CHECK(meta.code(RenameNode{NodeId(1), "a"}) == MetaCode::Applied);
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(meta.state.node(NodeId(1))->name == "a");
}

TEST_CASE("A zone is recorded from feature level 10 on, and outlives the starts of its node") {
    Meta meta;
    REQUIRE(meta.code(form_of({"a", "b"}, 1, 1)) == MetaCode::Applied);
    meta.ask(StartNode{NodeId(1), "h:1", 10});
    meta.ask(StartNode{NodeId(2), "h:2", 9});
    CHECK(meta.code(SetZone{NodeId(1), "east"}) == MetaCode::TooOld);
    meta.ask(StartNode{NodeId(2), "h:2", 10});
    CHECK(meta.code(SetZone{NodeId(1), "east"}) == MetaCode::Applied);
    const uint64_t before = meta.state.digest();
    CHECK(meta.code(SetZone{NodeId(1), ""}) == MetaCode::Invalid);
    CHECK(meta.code(SetZone{NodeId(1), std::string(1025, 'x')}) == MetaCode::LimitExceeded);
    CHECK(meta.code(SetZone{NodeId(9), "east"}) == MetaCode::NotFound);
    CHECK(meta.state.digest() == before);
    meta.ask(StartNode{NodeId(1), "h:1", 10});
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(meta.state.node(NodeId(1))->zone == "east");
    CHECK(meta.code(SetZone{NodeId(1), "west"}) == MetaCode::Applied);
    CHECK(meta.state.node(NodeId(1))->zone == "west");
}

TEST_CASE("A renamed node is replaced under its new name, and names stay unique") {
    Meta meta;
    REQUIRE(meta.code(form_of({"node-1", "b", "c"}, 3, 1)) == MetaCode::Applied);
    const Incarnation first = meta.ask(StartNode{NodeId(1), "h:1"}).incarnation;
    meta.ask(StartNode{NodeId(2), "h:2"});
    meta.ask(StartNode{NodeId(3), "h:3"});
    const uint64_t before = meta.state.digest();
    CHECK(meta.code(RenameNode{NodeId(1), "b"}) == MetaCode::Exists);
    CHECK(meta.code(RenameNode{NodeId(1), ""}) == MetaCode::Invalid);
    CHECK(meta.code(RenameNode{NodeId(1), std::string(1025, 'x')}) == MetaCode::LimitExceeded);
    CHECK(meta.code(RenameNode{NodeId(9), "a"}) == MetaCode::NotFound);
    CHECK(meta.state.digest() == before);

    REQUIRE(meta.code(RenameNode{NodeId(1), "a"}) == MetaCode::Applied);
    CHECK(meta.code(JoinNode{"a", "h:4"}) == MetaCode::Exists);
    meta.ask(IncarnationDown{first});
    const NodeId successor = meta.ask(JoinNode{"a", "h:1"}).node;
    CHECK(meta.state.node(NodeId(1))->replaced_by == successor);
    CHECK(meta.state.node_named("a") == successor);
    CHECK(meta.code(RenameNode{NodeId(1), "z"}) == MetaCode::Gone);
}

TEST_CASE("The feature level is that of the oldest member, and starts no node below it") {
    Meta meta;
    REQUIRE(meta.code(form_of({"a", "b", "c"}, 3, 1)) == MetaCode::Applied);
    const auto start = [&](uint32_t node, uint32_t level) {
        return meta.code(StartNode{NodeId(node), "h:1", level});
    };
    start(1, 7);
    start(2, 7);
    CHECK(meta.state.cluster().feature_level == kFirstFeatureLevel);
    start(3, 6);
    CHECK(meta.state.cluster().feature_level == 6);
    CHECK(start(2, 6) == MetaCode::Applied);  // an upgrade is taken back before its end
    start(3, 7);
    CHECK(meta.state.cluster().feature_level == 6);
    start(2, 7);
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(meta.state.cluster().feature_level == 7);
    CHECK(start(1, 6) == MetaCode::TooOld);
}

TEST_CASE("Half of the members raise the level to 17, and only all of them beyond") {
    Meta meta;
    REQUIRE(meta.code(form_of({"a", "b", "c", "d"}, 3, 1)) == MetaCode::Applied);
    const auto start = [&](uint32_t node, uint32_t level) {
        return meta.code(StartNode{NodeId(node), "h:1", level});
    };
    for (uint32_t node = 1; node <= 4; ++node)
        start(node, 12);
    start(1, 18);
    CHECK(meta.code(RaiseLevel{}) == MetaCode::Stale);
    start(2, 18);
    CHECK(meta.state.cluster().feature_level == 12);
    CHECK(meta.code(RaiseLevel{}) == MetaCode::Applied);
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(meta.state.cluster().feature_level == 17);
    CHECK(meta.state.cluster().raised);
    CHECK(meta.code(RaiseLevel{}) == MetaCode::Stale);
    start(3, 18);
    CHECK(start(4, 12) == MetaCode::TooOld);
    start(4, 17);
    CHECK(meta.state.cluster().feature_level == 17);
    start(4, 18);
    CHECK(meta.state.cluster().feature_level == 18);
}

}  // namespace
}  // namespace quorate::cluster
