// Revisions, conditions and references of the five kinds of definition.
#include <map>

#include "broker/connector/runtime/record.h"
#include "cluster/meta/meta_anew.h"
#include "cluster/meta/meta_keys.h"
#include "cluster/meta/queue_table.h"
#include "cluster/node/meta_asker.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "proto/mqtt/tenant_record.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster::test {
namespace {

std::string tenant_record_text(const std::string& prefix, uint64_t quota = 0, bool goes = false) {
    return mqtt::tenant_text({"", prefix, {quota}, goes});
}

std::string queue_record_text(const std::string& filter, CrossTenant cross = {}, uint32_t age = 0) {
    QueueRecord queue{"q", filter};
    queue.settings.cross_tenant = cross;
    queue.settings.age_s = age;
    return queue.text();
}

struct DefinitionsMeta : Meta {
    explicit DefinitionsMeta(uint32_t level = 18, bool counts = true) {
        ask(form_of({"n1"}, 1, 1));
        ask(StartNode{NodeId(1), "n1", level});
        if (counts) ask(ChangeDefinitions{});
    }

    // A dry run, a command and a stage must all answer alike.
    MetaAnswer change(const std::vector<RecordChange>& changes) {
        const uint64_t digest = state.digest();
        const MetaAnswer rehearsed = MetaState::rehearse(state.records(), changes);
        REQUIRE(state.digest() == digest);
        MetaAnswer answer;
        if (stages) {
            const uint64_t id = ++token;
            ask(StageChanges{id, state.staging()->switched(), 0, 1U << 24U, changes});
            answer = ask(SwitchStage{id, 1});
        } else {
            answer = ask(ChangeDefinitions{changes});
        }
        REQUIRE((answer.code == rehearsed.code && answer.why == rehearsed.why));
        if (answer.code != MetaCode::Applied) REQUIRE(state.digest() == digest);
        MetaState loaded;
        REQUIRE((loaded.load(store).ok() && loaded.digest() == state.digest()));
        return answer;
    }
    MetaAnswer put(RecordKind table, std::string_view key, std::string_view text,
                   IfRevision condition = {}, std::string_view tenants = {}) {
        return change({{table, key, {}, false, text, std::nullopt, condition, tenants}});
    }
    MetaCode put(std::string_view key, std::string_view text) {
        return put(RecordKind::User, key, text).code;
    }

    static std::string key(DefinitionId id) { return std::string(kind_of(id).key_prefix) + "x"; }
    [[nodiscard]] uint64_t revision(DefinitionId id) const {
        return state.records().revision_of(kind_of(id).table, key(id));
    }
    MetaAnswer define(DefinitionId id, uint32_t version, IfRevision condition = {}) {
        broker::connector::Record connector;
        connector.revision = state.records().revisions->next(id, revision(id));
        const std::array texts{"!:g" + std::to_string(version), std::to_string(version),
                               encode_record(connector), tenant_record_text("x/", version),
                               queue_record_text("a", {}, version)};
        return put(kind_of(id).table, key(id), texts.at(static_cast<std::size_t>(id)), condition);
    }
    void remove(DefinitionId id) {
        if (id == DefinitionId::Tenant) put(key(id), tenant_record_text("x/", 0, true));
        REQUIRE(put(kind_of(id).table, key(id), "").code == MetaCode::Applied);
        if (id == DefinitionId::Tenant) put(key(id), mqtt::kForgetTenant);
    }

    bool stages = false;
};

TEST_CASE("A write of any kind happens only at the revision that it names", "[definitions]") {
    DefinitionsMeta meta;
    meta.stages = GENERATE(false, true);
    for (const DefinitionKind& kind : kDefinitionKinds) {
        CAPTURE(kind.word);
        CHECK(meta.define(kind.id, 1, 1)
                  .why.ends_with("does not exist, but the request expects "
                                 "revision 1"));
        CHECK(meta.define(kind.id, 1, kAnyRevision).code == MetaCode::Conflict);
        CHECK(meta.define(kind.id, 1, 0).code == MetaCode::Applied);
        CHECK(meta.define(kind.id, 2, 0).code == MetaCode::Conflict);
        const MetaAnswer second = meta.define(kind.id, 2, 1);
        if (!meta.stages) CHECK(second.revisions == std::vector<uint64_t>{2});
        CHECK(meta.define(kind.id, 3, 1).why == "revision conflict: " + std::string(kind.noun) +
                                                    " \"x\" has revision 2, but the request "
                                                    "expects revision 1");
        CHECK(meta.define(kind.id, 3, kAnyRevision).code == MetaCode::Applied);
        meta.remove(kind.id);
        CHECK(meta.revision(kind.id) == 0);
        CHECK(meta.define(kind.id, 1, 0).code == MetaCode::Applied);
        CHECK(meta.revision(kind.id) > 3);
    }
}

TEST_CASE("The same text and a rehash keep a revision, and an older command does not",
          "[definitions]") {
    DefinitionsMeta meta;
    meta.put("x", "old");
    meta.put("x", "old");
    meta.change({{RecordKind::User, "x", {}, false, "new", hash64("old"), {}, {}, true}});
    CHECK((*meta.state.users()->find("x") == "new" && meta.revision(DefinitionId::User) == 1));
    meta.ask(PutUser{"x", "other"});
    CHECK(meta.revision(DefinitionId::User) == 2);
    CHECK(meta.change({{RecordKind::User, "x", {}, false, "lost", hash64("new")}}).code ==
          MetaCode::Stale);
}

TEST_CASE("A connector cannot begin at a revision that a removed one had", "[definitions]") {
    DefinitionsMeta meta;
    meta.define(DefinitionId::Connector, 1);
    meta.remove(DefinitionId::Connector);
    CHECK(meta.code(ChangeConnector{"x", encode_record(broker::connector::Record()), 0}) ==
          MetaCode::Stale);
    for (unsigned parts = 0; parts < 8; ++parts) {
        broker::connector::Record record;
        record.revision = 77;
        record.pruned_at_ms = parts & 1U;
        record.crashed_at_ms = parts & 2U;
        record.held_until_ms = parts & 4U;
        std::string bytes = encode_record(record);
        CHECK(connector_revision(bytes) == 77);
        set_connector_revision(bytes, ++record.revision);
        CHECK(bytes == encode_record(record));
    }
}

TEST_CASE("Nothing is stored for a tenant that has gone, and none goes with members",
          "[definitions]") {
    DefinitionsMeta meta;
    meta.stages = GENERATE(false, true);
    const auto name_it = [&meta] { return meta.put(RecordKind::Rules, "r", "text", {}, "a"); };
    CHECK(name_it().why.contains("there is no tenant \"a\""));
    meta.put("#tenant a", tenant_record_text("a/"));
    CHECK(name_it().code == MetaCode::Applied);
    CHECK(meta.put("#queue $tenant:a:q", queue_record_text("b/#")) == MetaCode::Invalid);
    CHECK(meta.put("#queue q", queue_record_text("a", CrossTenant::No)) == MetaCode::Invalid);
    CHECK(meta.put("#queue q", queue_record_text("b/#", CrossTenant::No)) == MetaCode::Applied);
    CHECK(meta.put("#tenant b", tenant_record_text("b/")) == MetaCode::Exists);
    const bool user = GENERATE(true, false);
    const std::string key = user ? "u" : "#queue $tenant:a:q";
    const std::string text = user ? "!:$tenant:a" : queue_record_text("a/#");
    CHECK(meta.put(key, text) == MetaCode::Applied);
    meta.put("#tenant a", tenant_record_text("a/", 0, true));
    CHECK(name_it().why.contains("is removed"));
    CHECK(meta.put("#tenant a", "") == MetaCode::Holds);
    CHECK(meta.code(RemoveUser{"#tenant a"}) == MetaCode::Holds);
    meta.put(key, "");
    CHECK(meta.put("#tenant a", "") == MetaCode::Applied);
    CHECK(meta.put(key, text) == MetaCode::Stale);
}

TEST_CASE("A refusal by one kind takes back the changes of the others", "[definitions]") {
    DefinitionsMeta meta;
    const std::string queue = queue_record_text("a");
    std::deque<std::string> keys;
    std::vector<RecordChange> changes{{RecordKind::Rules, "r", {}, false, "text"}};
    while (keys.size() <= kDeclaredQueuesMax)
        changes.push_back({RecordKind::User,
                           keys.emplace_back("#queue q" + std::to_string(keys.size())), "", false,
                           queue});
    CHECK(meta.change(changes).why.ends_with("its limit of 2,000 declared queues"));
    changes.pop_back();
    CHECK(meta.change(changes).code == MetaCode::Applied);
}

TEST_CASE("Random changes keep the references, and no revision means two texts", "[definitions]") {
    Random random(GENERATE(1U, 2U, 3U));
    DefinitionsMeta meta;
    const std::vector<std::pair<std::string, std::string>> writes{
        {"#tenant a", tenant_record_text("a/")},
        {"#tenant a", tenant_record_text("b/", 1)},
        {"#tenant a", tenant_record_text("a/", 0, true)},
        {"#tenant a", tenant_record_text("b/", 0, true)},
        {"#tenant a", std::string(mqtt::kForgetTenant)},
        {"#tenant b", tenant_record_text("b/c/")},
        {"u", "!:$tenant:a"},
        {"u", "!:g"},
        {"#queue $tenant:a:q", queue_record_text("a/#")},
        {"#queue q", queue_record_text("b/#", CrossTenant::No)}};
    std::map<std::string, std::pair<uint64_t, std::string>> last;  // revision and text
    for (int step = 0; step < 300; ++step) {
        const auto& [key, text] = writes[random.below(writes.size())];
        const uint64_t present = meta.state.records().revision_of(RecordKind::User, key);
        const bool outdated = random.chance(1, 5);
        meta.stages = random.chance(1, 2);
        const MetaAnswer answer = meta.put(RecordKind::User, key, random.chance(1, 3) ? "" : text,
                                           present + (outdated ? 1 : 0));
        REQUIRE((answer.code == MetaCode::Conflict) == outdated);
        const BrokerRecords after = meta.state.records();
        const std::pair now(after.revision_of(RecordKind::User, key),
                            std::string(after.text_of(RecordKind::User, key)));
        if (now.first == 0) continue;
        REQUIRE((now.first > last[key].first || (present != 0 && now == last[key])));
        last[key] = now;
    }
}

TEST_CASE("Below level 18 nothing new is stored, and a condition is refused", "[definitions]") {
    DefinitionsMeta meta(17);
    const uint64_t digest = meta.state.digest();
    ChangeList list(meta.state.records());
    list.require(RecordKind::User, "x", 0);
    CHECK(MetaState::rehearse(list.read(), list.changes()).why.contains("feature level 18"));
    CHECK(meta.code(ChangeDefinitions{list.changes()}) == MetaCode::TooOld);
    CHECK(meta.code(StageChanges{1, 0, 0, 1000, list.changes()}) == MetaCode::TooOld);
    CHECK(meta.state.digest() == digest);
    for (const char* text : {"one", "two", ""}) {
        ChangeList plain(meta.state.records());
        plain.put(RecordKind::User, "x", text);
        const MetaAnswer answer = meta.ask(plain.older_command());
        CHECK((answer.code == MetaCode::Applied && answer.revisions.empty()));
        CHECK(meta.state.records().text_of(RecordKind::User, "x") == text);
    }
    CHECK(meta.state.digest() == digest);
}

TEST_CASE("Records from before the counting open whole, and have revision 1", "[definitions]") {
    const bool of_release = GENERATE(true, false);
    DefinitionsMeta meta(18, false);
    if (of_release) {
        for (const auto& [key, bytes] : formats::read_golden("level17/tenant_meta_records.txt")) {
            if (key.starts_with("2803")) formats::fill_store(meta.store, {{key, bytes}});
        }
        REQUIRE(meta.state.load(meta.store).ok());
    }
    for (const char* text : {"one", "two"})
        meta.ask(PutUser{"x", text});
    const formats::GoldenLines before = formats::dump_records(meta.store);
    REQUIRE((meta.state.awaits_revisions() && meta.revision(DefinitionId::User) == 0));
    meta.ask(ChangeDefinitions{});
    CHECK(formats::dump_records(meta.store).size() == before.size() + 1);
    CHECK((meta.state.users()->size() > 1) == of_release);
    meta.state.users()->scan("", [&meta](const UserTable::Entry& entry) {
        const DefinitionKind* const kind = kind_of(RecordKind::User, entry.first);
        CHECK(meta.state.records().revision_of(RecordKind::User, entry.first) ==
              (kind != nullptr ? 1U : 0U));
        return true;
    });
}

TEST_CASE("A restore keeps the revisions, and skips those that may have followed",
          "[definitions]") {
    DefinitionsMeta meta;
    meta.define(DefinitionId::User, 1);
    meta.define(DefinitionId::Connector, 1);
    storage::StateBatch batch;
    write_anew(meta.state, 78, "restored", batch, [](MetaTexts& connectors, uint64_t) {
        broker::connector::Record paused;
        paused.state = broker::connector::Record::State::Paused;
        connectors["x"] = encode_record(paused);
    });
    REQUIRE((meta.store.write(batch).ok() && meta.state.load(meta.store).ok()));
    CHECK(meta.revision(DefinitionId::Connector) == 1'000'002);
    CHECK(meta.define(DefinitionId::User, 2, 1).revisions == std::vector<uint64_t>{1'000'002});
    CHECK(meta.define(DefinitionId::Acl, 1).revisions == std::vector<uint64_t>{1'000'002});
}

TEST_CASE("Conditions, revisions and their answers keep their bytes", "[formats]") {
    std::string command;
    encode_meta_command(command, 1001,
                        ChangeDefinitions{{{RecordKind::User, "u", {}, false, "x", 0, 0},
                                           {RecordKind::Rules, "r", {}, false, "y", {}, {}, "t"},
                                           {RecordKind::User, "v", {}, false, "z", 7, {}, {}, true},
                                           {RecordKind::Connector, "c", {}, true, {}, 0, 3}}});
    MetaAnswer answer;
    answer.take({MetaCode::Conflict, "why"});
    answer.revisions = {5, 6};
    const std::string reply = encode(MetaReply{answer, {}});
    const Result<MetaReply> read = decode_meta_reply(reply);
    REQUIRE(read.ok());
    CHECK(encode(*read) == reply);
    formats::GoldenLines lines{{"ChangeDefinitions", command}, {"reply", reply}};
    DefinitionsMeta meta;
    for (const uint32_t version : {1U, 2U})
        meta.define(DefinitionId::User, version);
    meta.define(DefinitionId::Acl, 1);
    meta.remove(DefinitionId::Acl);
    for (const formats::GoldenLine& record : formats::dump_records(meta.store)) {
        if (record.name.starts_with("2809")) lines.push_back(record);
    }
    formats::check_golden("level18/definitions.txt", lines);
}

}  // namespace
}  // namespace quorate::cluster::test
