// The life of a tenant in `meta`: what it leaves when it goes, and what may take its place.
#include <map>

#include "cluster/meta/queue_table.h"
#include "proto/base/hash.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster::test {
namespace {

struct TenantsMeta : Meta {
    explicit TenantsMeta(uint32_t level = 18) {
        ask(form_of({"n1"}, 1, 1));
        ask(StartNode{NodeId(1), "n1", level});
    }
    MetaCode put(const mqtt::TenantRecord& tenant) {
        return code(PutUser{mqtt::tenant_key(tenant.name), mqtt::tenant_text(tenant)});
    }
    void bury(const std::string& name, const std::string& prefix) {
        REQUIRE(put({name, prefix, {}, true}) == MetaCode::Applied);
        REQUIRE(code(RemoveUser{mqtt::tenant_key(name)}) == MetaCode::Applied);
    }
    [[nodiscard]] std::string text_of(const std::string& name) const {
        const std::string* const text = state.users()->find(mqtt::tenant_key(name));
        return text != nullptr ? *text : "";
    }
};

constexpr std::string_view kAcmeTombstone = "2 removed closed 0 0 0 0 0 0 t/a/";

TEST_CASE("Every command that deletes a tenant's record leaves its tombstone", "[tenants]") {
    TenantsMeta meta;
    mqtt::TenantRecord acme{"acme", "t/a/", {1, 2, 3, 4, 5, 6}};
    acme.access = mqtt::TenantAccess::Open;
    (GENERATE(true, false) ? acme.removing : acme.closing) = true;
    REQUIRE(meta.put(acme) == MetaCode::Applied);
    SECTION("alone") {
        CHECK(meta.code(RemoveUser{"#tenant acme"}) == MetaCode::Applied);
    }
    SECTION("in a stage") {
        const uint64_t was = hash64(meta.text_of("acme"));
        meta.ask(
            StageChanges{5, 0, 0, 1000, {{RecordKind::User, "#tenant acme", "", false, "", was}}});
        CHECK(meta.code(SwitchStage{5, 1}) == MetaCode::Applied);
    }
    SECTION("twice, by a node that is late") {
        for (int time = 0; time < 2; ++time)
            CHECK(meta.code(ChangeUsers{{{"#tenant acme", std::nullopt}}}) == MetaCode::Applied);
    }
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(meta.text_of("acme") == kAcmeTombstone);
}

TEST_CASE("A tombstone gives way only to a command that forgets it", "[tenants]") {
    TenantsMeta meta;
    meta.bury("acme", "t/a/");
    CHECK(meta.put({"acme", "t/a/"}) == MetaCode::Exists);
    CHECK(meta.put({"acme", "other/"}) == MetaCode::Exists);
    for (const char* prefix : {"t/", "t/a/", "t/a/b/"})
        CHECK(meta.put({"bolt", prefix}) == MetaCode::Exists);
    const std::string wide = mqtt::tenant_text({"acme", "t/"});
    const TextChange forget{"#tenant acme", mqtt::kForgetTenant};
    meta.bury("bolt", "t/b/");
    CHECK(meta.code(ChangeUsers{{{"#tenant acme", wide}, forget}}) == MetaCode::Exists);
    CHECK(meta.text_of("acme") == kAcmeTombstone);
    CHECK(meta.code(ChangeUsers{{{"#tenant acme", wide}, forget, {"#tenant bolt", forget.text}}}) ==
          MetaCode::Applied);
    REQUIRE(meta.state.load(meta.store).ok());
    CHECK(meta.text_of("acme") == wide);
    CHECK(meta.text_of("bolt").empty());
    CHECK(meta.code(ChangeUsers{{forget}}) == MetaCode::Stale);
    CHECK(meta.code(PutUser{"#tenant acme", "2 removed closed 0 0 0 0 0 0 t/"}) ==
          MetaCode::Invalid);
}

TEST_CASE("Below level 18 a tenant has no mark and leaves nothing", "[tenants]") {
    TenantsMeta meta(17);
    meta.bury("acme", "t/a/");
    CHECK(meta.text_of("acme").empty());
    for (const std::string_view text :
         {mqtt::kForgetTenant, kAcmeTombstone, std::string_view("2 active open 0 0 0 0 0 0 t/a/")})
        CHECK(meta.code(PutUser{"#tenant acme", text}) == MetaCode::Invalid);
    CHECK(meta.code(PutUser{"late", "!:$tenant:acme"}) == MetaCode::Applied);
}

TEST_CASE("Only an active tenant gets a user or a queue", "[tenants]") {
    TenantsMeta meta;
    SECTION("it is being removed") {
        REQUIRE(meta.put({"acme", "t/", {}, true}) == MetaCode::Applied);
    }
    SECTION("it was removed") {
        meta.bury("acme", "t/");
    }
    SECTION("it never was") {}
    const QueueRecord queue{mqtt::Mount::of_tenant("acme", "t/").share_name("jobs"), "t/jobs"};
    CHECK(meta.code(PutUser{"late", "!:$tenant:acme"}) == MetaCode::Stale);
    CHECK(meta.code(PutUser{queue.key(), queue.text()}) == MetaCode::Stale);
    const std::string bolt = mqtt::tenant_text({"bolt", "b/"});
    CHECK(meta.code(ChangeUsers{{{"pump", "!:$tenant:bolt"}, {"#tenant bolt", bolt}}}) ==
          MetaCode::Applied);
    CHECK(meta.code(PutUser{"pump", "!:$tenant:acme"}) == MetaCode::Stale);
}

TEST_CASE("A full table of tenants refuses a creation, and no removal or reuse", "[tenants]") {
    TenantsMeta meta;
    std::map<std::string, std::string> texts;
    for (std::size_t at = 0; at < mqtt::kTenantsMax; ++at) {
        const std::string name = std::to_string(at);
        texts[mqtt::tenant_key(name)] = mqtt::tenant_text({name, name + "/"});
    }
    ChangeUsers all;
    for (const auto& [key, text] : texts)
        all.changes.push_back({key, text});
    REQUIRE(meta.code(all) == MetaCode::Applied);
    meta.bury("7", "7/");
    CHECK(meta.put({"new", "new/"}) == MetaCode::LimitExceeded);
    const std::string heir = mqtt::tenant_text({"new", "7/"});
    CHECK(meta.code(ChangeUsers{{{"#tenant 7", mqtt::kForgetTenant}, {"#tenant new", heir}}}) ==
          MetaCode::Applied);
}

}  // namespace
}  // namespace quorate::cluster::test
