// Stages of `meta`: they change nothing until one is switched, and then all of it.
#include "cluster/meta/queue_table.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster::test {
namespace {

constexpr uint64_t kRoom = 1U << 20U;

struct StagingMeta : Meta {
    explicit StagingMeta(uint32_t level = 17) {
        ask(form_of({"n1"}, 1, 1));
        ask(StartNode{NodeId(1), "n1", level});
    }
    MetaCode stage(uint64_t id, uint32_t part, std::vector<RecordChange> changes,
                   uint64_t room = kRoom) {
        return code(StageChanges{id, state.staging()->switched(), part, room, std::move(changes)});
    }
    void restart() {
        const uint64_t before = state.digest();
        REQUIRE(state.load(store).ok());
        REQUIRE(state.digest() == before);
    }
    // One user, list and connector, each of this name.
    [[nodiscard]] std::array<std::string, 3> texts(const std::string& name) const {
        const auto in = [&](const MetaTexts& all) {
            return all.contains(name) ? all.at(name) : "";
        };
        const std::string* const user = state.users()->find(name);
        return {user != nullptr ? *user : "", in(*state.rules()), in(*state.connectors())};
    }
};

RecordChange staged(RecordKind kind, std::string_view text, std::string_view was = {}) {
    return {kind, "x", text, false, text, was.empty() ? 0 : hash64(was)};
}

TEST_CASE("A stage changes nothing until its switch, also across a restart") {
    StagingMeta meta;
    REQUIRE(meta.stage(5, 0, {staged(RecordKind::User, "u"), staged(RecordKind::Rules, "r")}) ==
            MetaCode::Applied);
    meta.restart();
    REQUIRE(meta.stage(5, 1, {staged(RecordKind::Connector, "c")}) == MetaCode::Applied);
    CHECK(meta.stage(5, 1, {staged(RecordKind::Connector, "c")}) == MetaCode::Applied);
    CHECK(meta.stage(5, 1, {staged(RecordKind::Connector, "other")}) == MetaCode::Stale);
    CHECK(meta.stage(5, 3, {}) == MetaCode::Stale);
    CHECK(meta.code(SwitchStage{5, 1}) == MetaCode::Stale);
    CHECK(meta.texts("x") == std::array<std::string, 3>{});
    for (int repeat = 0; repeat < 2; ++repeat) {
        CHECK(meta.code(SwitchStage{5, 2}) == MetaCode::Applied);
        meta.restart();
        CHECK(meta.texts("x") == std::array<std::string, 3>{"u", "r", "c"});
    }
    CHECK(meta.state.staging()->writer_of(RecordKind::Rules, "x") == "r");
    CHECK(meta.state.staging()->stages().empty());
    CHECK(StagingMeta(16).stage(5, 0, {}) == MetaCode::TooOld);
}

TEST_CASE("A tenant's name and prefix are its own until its record is gone", "[tenants]") {
    StagingMeta meta;
    const auto put = [&meta](const mqtt::TenantRecord& tenant) {
        return meta.code(PutUser{mqtt::tenant_key(tenant.name), mqtt::tenant_text(tenant)});
    };
    REQUIRE(put({"acme", "t/acme/", {1, 2, 3, 4, 5, 6}}) == MetaCode::Applied);
    CHECK(*meta.state.users()->find("#tenant acme") == "1 active 1 2 3 4 5 6 t/acme/");
    CHECK(put({"acme2", "t/acme2/"}) == MetaCode::Applied);
    for (const char* prefix : {"t/", "t/acme/", "t/acme/x/"})
        CHECK(put({"globex", prefix}) == MetaCode::Exists);
    CHECK(put({"globex", "$t/"}) == MetaCode::Invalid);
    CHECK(put({"acme", "moved/"}) == MetaCode::Exists);
    REQUIRE(put({"acme", "t/acme/", {}, true}) == MetaCode::Applied);
    meta.restart();
    CHECK(put({"acme", "t/acme/"}) == MetaCode::Exists);
    CHECK(put({"globex", "t/acme/"}) == MetaCode::Exists);
    REQUIRE(meta.code(RemoveUser{"#tenant acme"}) == MetaCode::Applied);
    CHECK(put({"globex", "t/acme/"}) == MetaCode::Applied);
}

TEST_CASE("A closing tenant gets no user or queue, and may become active again", "[tenants]") {
    const std::string active = mqtt::tenant_text({"acme", "t/"});
    const std::string closing =
        mqtt::tenant_text({.name = "acme", .prefix = "t/", .closing = true});
    const std::string removing = mqtt::tenant_text({"acme", "t/", {}, true});
    CHECK(closing == "1 closing 0 0 0 0 0 0 t/");
    CHECK(StagingMeta(17).code(PutUser{"#tenant acme", closing}) == MetaCode::Invalid);

    StagingMeta meta(18);
    const QueueRecord queue{mqtt::Mount::of_tenant("acme", "t/").share_name("jobs"), "t/jobs"};
    REQUIRE(meta.code(PutUser{"#tenant acme", active}) == MetaCode::Applied);
    REQUIRE(meta.code(PutUser{"early", "!:$tenant:acme"}) == MetaCode::Applied);
    REQUIRE(meta.code(PutUser{"#tenant acme", closing}) == MetaCode::Applied);
    meta.restart();
    CHECK(meta.code(PutUser{"late", "!:$tenant:acme"}) == MetaCode::Stale);
    CHECK(meta.code(PutUser{queue.key(), queue.text()}) == MetaCode::Stale);
    CHECK(meta.code(PutUser{"early", "!:ops,$tenant:acme"}) == MetaCode::Applied);
    REQUIRE(meta.code(PutUser{"#tenant acme", active}) == MetaCode::Applied);
    CHECK(meta.code(RemoveUser{"#tenant acme"}) == MetaCode::Stale);
    CHECK(meta.code(PutUser{queue.key(), queue.text()}) == MetaCode::Applied);

    REQUIRE(meta.code(PutUser{"#tenant acme", closing}) == MetaCode::Applied);
    SECTION("it goes") {
        CHECK(meta.code(RemoveUser{"#tenant acme"}) == MetaCode::Applied);
    }
    SECTION("--delete-data cannot be taken back") {
        REQUIRE(meta.code(PutUser{"#tenant acme", removing}) == MetaCode::Applied);
        CHECK(meta.code(PutUser{"#tenant acme", closing}) == MetaCode::Exists);
    }
}

TEST_CASE("A switch that meets a changed record or a limit changes nothing") {
    StagingMeta meta;
    meta.stage(5, 0, {staged(RecordKind::Rules, "r"), staged(RecordKind::User, "u")});
    meta.ask(PutUser{"x", "by hand"});
    CHECK(meta.code(SwitchStage{5, 1}) == MetaCode::Stale);
    for (std::size_t list = 0; list < kAclListsMax; ++list)
        meta.ask(PutRules{std::to_string(list), "r"});
    meta.stage(6, 0, {staged(RecordKind::User, "u", "by hand"), staged(RecordKind::Rules, "r")});
    CHECK(meta.code(SwitchStage{6, 1}) == MetaCode::LimitExceeded);
    meta.restart();
    CHECK(meta.texts("x") == std::array<std::string, 3>{"by hand", "", ""});
    CHECK(meta.state.staging()->stages().empty());
}

TEST_CASE("Abandoned stages make room for a new one, and are dropped in time") {
    StagingMeta meta;
    const std::string large(1000, 'u');
    for (uint64_t id = 1; id <= 2 * Staging::kStagesMax; ++id)
        REQUIRE(meta.stage(id, 0, {staged(RecordKind::User, large)}) == MetaCode::Applied);
    CHECK(meta.state.staging()->stages().begin()->first == Staging::kStagesMax + 1);
    CHECK(meta.stage(1, 0, {staged(RecordKind::User, large)}, 1000) == MetaCode::LimitExceeded);
    CHECK(meta.stage(1, 0, {staged(RecordKind::User, large)}, 5000) == MetaCode::Applied);
    REQUIRE(meta.state.staging()->stages().size() == 2);

    StageWatch watch;
    CHECK(watch.abandoned(*meta.state.staging(), {}).empty());
    meta.stage(1, 1, {});
    const auto dropped = watch.abandoned(*meta.state.staging(), StageWatch::kPatience);
    REQUIRE(dropped.size() == 1);
    CHECK(meta.code(dropped.front()) == MetaCode::Applied);
    CHECK(meta.code(DropStage{1, 1}) == MetaCode::Stale);
    meta.restart();
    CHECK(meta.state.staging()->stages().size() == 1);
}

TEST_CASE("Applies that interleave, repeat and give up never mix") {
    struct Apply {
        uint64_t id = 0;
        uint64_t base = 0;
        std::array<std::string, 3> read;
        uint32_t step = 0;
    };
    StagingMeta meta;
    Random random(76);
    std::array<Apply, 3> applies;
    std::set<std::string> seen;
    for (uint64_t turn = 1; turn < 2000; ++turn) {
        Apply& apply = applies.at(random.below(applies.size()));
        if (apply.id == 0 || random.chance(1, 20))
            apply = {turn, meta.state.staging()->switched(), meta.texts("x")};
        const std::string text = std::to_string(apply.id);
        MetaCommandBody command = SwitchStage{apply.id, 3};
        if (apply.step < 3) {
            const auto kind = static_cast<RecordKind>(apply.step + 1);
            command = StageChanges{apply.id,
                                   apply.base,
                                   apply.step,
                                   kRoom,
                                   {staged(kind, text, apply.read.at(apply.step))}};
        }
        const MetaCode code = meta.code(command);
        if (random.chance(1, 4)) REQUIRE(meta.code(command) == code);
        if (random.chance(1, 50)) meta.restart();
        const auto now = meta.texts("x");
        REQUIRE((now[0] == now[1] && now[1] == now[2]));
        if (code == MetaCode::Applied && apply.step == 3) REQUIRE(now[0] == text);
        if (code != MetaCode::Applied || ++apply.step > 3) apply = {};
        seen.insert(now[0]);
    }
    CHECK(seen.size() > 100);
}

}  // namespace
}  // namespace quorate::cluster::test
