#include "cluster/node/meta_runner.h"

#include "cluster/control/placement.h"
#include "cluster/group/command_batch.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/meta/user_texts.h"

using namespace quorate;
using namespace quorate::cluster;

TEST_CASE("who reads meta is told that its copy begins anew before there is less to read",
          "[node][R-10]") {
    LogOptions options;
    options.to_stderr = true;
    options.level = LogLevel::Error;
    const auto logger = Logger::open(options);
    REQUIRE(logger.ok());
    MetaRunner meta(Log(**logger, "meta"));
    LogIndex read_then;
    meta.set_falls_back([&] { read_then = meta.view().applied; });
    storage::MemoryStateStore store;
    REQUIRE(meta.load(store, LogIndex(4), {}).ok());
    REQUIRE(meta.load(store, LogIndex(9), {}).ok());
    CHECK(read_then == LogIndex());
    REQUIRE(meta.load(store, LogIndex(), {}).ok());
    CHECK(read_then == LogIndex(9));
}

TEST_CASE("a change of users or rules is answered when every node obeys it, by the leader alone",
          "[node][R-10][G9]") {
    LogOptions options;
    options.to_stderr = true;
    options.level = LogLevel::Error;
    const auto logger = Logger::open(options);
    REQUIRE(logger.ok());
    MetaRunner meta(Log(**logger, "meta"));
    std::vector<uint64_t> answered;
    MetaCode last{};
    meta.set_answered([&](const MetaAnswer& answer) {
        answered.push_back(answer.token);
        last = answer.code;
    });
    LogIndex obeyed;
    int behind = 0;
    meta.answer_when_made([&](LogIndex index) { obeyed = index; }, [&] { ++behind; });
    storage::MemoryStateStore store;
    REQUIRE(meta.load(store, LogIndex(), {}).ok());
    uint64_t index = 0;
    const auto apply = [&](uint64_t token, const MetaCommandBody& body) {
        std::string command;
        encode_meta_command(command, token, body);
        CommandBatch commands;
        commands.add(command);
        const SharedBytes data = commands.seal(ClusterTime(1));
        storage::StateBatch batch;
        REQUIRE(meta.apply({{}, ClusterTime(1), CommandReader(data.text())}, batch).ok());
        meta.applied(LogIndex(++index));
    };
    const auto obey = [&] {
        const auto state = meta.view().state;
        meta.obey(state->users(), state->rules(), state->connectors());
    };
    meta.on_leader(Term(1));
    apply(1, FormCluster{7, {1, 0}, 1, {{"n", ""}}, founding_groups(1, 1, 1)});
    apply(2, PutUser{"alice", "x"});
    CHECK(answered == std::vector<uint64_t>{1});
    CHECK(obeyed == LogIndex(2));  // while there are no clients
    meta.made(LogIndex(2));
    CHECK(answered == std::vector<uint64_t>{1, 2});
    obey();
    apply(3, RemoveUser{"alice"});
    apply(3, RemoveUser{"alice"});  // asked again
    CHECK(behind == 2);
    CHECK(obeyed == LogIndex(2));
    obey();
    CHECK(obeyed == LogIndex(4));
    meta.made(LogIndex(2));
    CHECK(answered.size() == 2);
    meta.made(LogIndex(4));
    CHECK(answered == std::vector<uint64_t>{1, 2, 3});
    meta.on_follower(Term(2));
    apply(4, PutRules{"plant", "x"});
    meta.made(LogIndex(5));
    CHECK(answered.size() == 3);
    // Removed under an earlier leader, who did not answer: asked again, it waits here.
    apply(5, RemoveRules{"plant"});
    meta.on_leader(Term(3));
    apply(5, RemoveRules{"plant"});
    CHECK(answered.size() == 3);
    meta.made(LogIndex(7));
    CHECK(answered == std::vector<uint64_t>{1, 2, 3, 5});
    CHECK(last == MetaCode::Applied);
    // What was never there is not.
    apply(6, RemoveRules{"plant"});
    CHECK(last == MetaCode::NotFound);
}

TEST_CASE("a change of a connector is answered when it is obeyed, and its repeat is not Stale",
          "[node][R-10]") {
    LogOptions options;
    options.level = LogLevel::Error;
    const auto logger = Logger::open(options);
    REQUIRE(logger.ok());
    MetaRunner meta(Log(**logger, "meta"));
    std::vector<MetaCode> codes;
    meta.set_answered([&](const MetaAnswer& answer) { codes.push_back(answer.code); });
    meta.answer_when_made([&](LogIndex index) { meta.made(index); }, [] {});
    storage::MemoryStateStore store;
    REQUIRE(meta.load(store, LogIndex(), {}).ok());
    const auto apply = [&](uint64_t token, const MetaCommandBody& body) {
        std::string command;
        encode_meta_command(command, token, body);
        CommandBatch commands;
        commands.add(command);
        const SharedBytes data = commands.seal(ClusterTime(1));
        storage::StateBatch batch;
        REQUIRE(meta.apply({{}, ClusterTime(1), CommandReader(data.text())}, batch).ok());
        meta.applied(meta.view().applied.next());
    };
    const auto obey = [&] {
        const auto state = meta.view().state;
        meta.obey(state->users(), state->rules(), state->connectors());
    };
    meta.on_leader(Term(1));
    apply(1, FormCluster{7, {1, 0}, 1, {{"n", ""}}, founding_groups(1, 1, 1)});
    apply(2, StartNode{NodeId(1), ""});
    obey();
    codes.clear();
    apply(3, ChangeConnector{"sink", "x", 0});
    apply(3, ChangeConnector{"sink", "x", 0});
    CHECK(codes.empty());
    obey();
    apply(4, ChangeConnector{"sink", "y", 0});
    CHECK(codes == std::vector{MetaCode::Applied, MetaCode::Stale});
}

TEST_CASE("users and bans neither vanish nor go back while the copy of meta is renewed",
          "[node][R-10][G9]") {
    LogOptions options;
    options.to_stderr = true;
    options.level = LogLevel::Error;
    const auto logger = Logger::open(options);
    REQUIRE(logger.ok());
    MetaRunner meta(Log(**logger, "meta"));
    const std::vector<MetaCommandBody> entries{
        FormCluster{7, {1, 0}, 1, {{"n", ""}}, founding_groups(1, 1, 1)}, PutUser{"revoked", "x"},
        RemoveUser{"revoked"}, PutUser{"#ban client mallory", "1"}, PutUser{"later", "x"}};
    const auto apply = [&](uint64_t index) {
        std::string command;
        encode_meta_command(command, index, entries.at(index - 1));
        CommandBatch commands;
        commands.add(command);
        const SharedBytes data = commands.seal(ClusterTime(1));
        storage::StateBatch batch;
        REQUIRE(meta.apply({{}, ClusterTime(1), CommandReader(data.text())}, batch).ok());
        meta.applied(LogIndex(index));
    };
    storage::MemoryStateStore empty;
    REQUIRE(meta.load(empty, LogIndex(), {}).ok());
    for (uint64_t index = 1; index <= 4; ++index)
        apply(index);
    const MetaTexts before{{"#ban client mallory", "1"}};
    REQUIRE(meta.load(empty, LogIndex(), {}).ok());
    REQUIRE(meta.view().state->users()->empty());
    for (uint64_t index = 1; index <= 4; ++index) {
        CHECK(texts_of(*meta.newest_view().state->users()) == before);
        apply(index);
    }
    // Once it has caught up, what is obeyed is the copy's own again.
    CHECK(meta.newest_view().state == meta.view().state);
    apply(5);
    CHECK(meta.newest_view().state->users()->contains("later"));
}
