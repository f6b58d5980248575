#include "broker/tenants/tenant_usage.h"

#include "broker/tenants/usage_sums.h"
#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("A tenant's connections count on all nodes, and a takeover needs no room", "[G17]") {
    ChangedTenants changed;
    TenantUsage usage("acme", changed);
    usage.set_quotas({.connections = 2});
    REQUIRE(usage.enter(1));
    usage.settle({.connections = 1, .clients = {2}});
    CHECK_FALSE(usage.enter(3));
    CHECK(usage.enter(1));
    usage.leave(1);
    CHECK_FALSE(usage.enter(3));
    CHECK(usage.enter(2));
    usage.leave(2);
    usage.leave(1);
    CHECK(usage.enter(3));
    CHECK(usage.read().refused == 2);
}

TEST_CASE("A tenant above a retained quota can still update and shrink its topics", "[G17]") {
    ChangedTenants changed;
    TenantUsage usage("acme", changed);
    usage.set_quotas({.retained = 2, .retained_bytes = 100});
    REQUIRE(usage.may_retain(40, std::nullopt));
    CHECK_FALSE(usage.may_retain(61, std::nullopt));
    usage.settle({.retained = 5, .retained_bytes = 500});
    CHECK_FALSE(usage.may_retain(1, std::nullopt));
    CHECK_FALSE(usage.may_retain(41, 40));
    CHECK(usage.may_retain(40, 40));
    CHECK(usage.may_retain(10, 40));
    CHECK(usage.read().retained_bytes == 10);
}

TEST_CASE("Nodes share a tenant's publish rate by their demand", "[G17]") {
    CHECK(rate_share(100, {{}, {}}) == 1);
    CHECK(rate_share(100, {{25, false}, {}}) == 0.75);
    CHECK(rate_share(100, {{90, false}}) == 0.5);
    CHECK(rate_share(100, {{100, true}, {0, true}, {50, true}}) == 0.25);
}

// Two nodes that share no shard, and 2,000 tenants with a session on each.
struct UsageScene {
    struct Node {
        UsageTable table;
        UsageSums sums{table, 1000};
    };

    UsageScene() {
        for (int at = 0; at < 2000; ++at) {
            const std::string name = "t" + std::to_string(at);
            tenants.put({name, name + "/", {.connections = 1, .queued_bytes = 100}});
            for (Node* node : {&here, &there})
                node->table.sink_of(name)->stored_changed({.sessions = 1}, 1, 1);
        }
        follow();
        round();
    }
    void follow() {
        for (Node* node : {&here, &there})
            node->table.follow(std::make_shared<const TenantTable>(tenants));
    }
    // Returns how many tenants were read, sent or settled. An old node sends all, and no version.
    std::size_t round(bool old_node = false) {
        constexpr std::chrono::seconds kPassed{2};
        std::size_t work = there.sums.read(kPassed).size() + here.sums.read(kPassed).size();
        work += there.sums.settle(false);
        UsagePart part = there.sums.part(old_node ? 1 : here.sums.version_of(NodeId(2)));
        if (old_node) part.version = 0;
        work += part.tenants.size();
        here.sums.take(NodeId(2), std::move(part));
        return work + here.sums.settle(false);
    }
    [[nodiscard]] mqtt::TenantQuotas amounts() const { return here.table.totals_of("t7").amounts; }

    TenantTable tenants;
    Node here;
    Node there;
};

TEST_CASE("A round of usage visits only the tenants that have changed", "[tenants]") {
    UsageScene scene;
    CHECK(scene.amounts().sessions == 2);
    CHECK(scene.round() == 0);
    for (int sent = 0; sent < 10; ++sent)
        scene.there.table.of("t7")->note_published();
    CHECK(scene.round() == 4);
    CHECK(scene.amounts().publish_rate == 5);
    CHECK(scene.round() == 4);
    CHECK(scene.amounts().publish_rate == 0);
    CHECK(scene.round() == 0);
    scene.tenants.put({"t7", "t7/", {.queued_bytes = 50}});
    scene.follow();
    const auto totals = scene.here.sums.read(std::chrono::seconds(1));
    REQUIRE(totals.size() == 1);
    CHECK(totals[0].limit == 50);
}

TEST_CASE("The sums follow what another node holds, of this release or the last", "[tenants]") {
    const bool old_node = GENERATE(false, true);
    UsageScene scene;
    REQUIRE(scene.there.table.of("t7")->enter(5));
    scene.round(old_node);
    CHECK_FALSE(scene.here.table.of("t7")->enter(6));
    CHECK(scene.here.table.of("t7")->enter(5));
    scene.here.table.of("t7")->leave(5);
    SECTION("it holds nothing any more") {
        scene.there.table.of("t7")->leave(5);
        scene.there.table.sink_of("t7")->stored_changed({.sessions = 1}, -1, -1);
        scene.round(old_node);
        CHECK(scene.amounts() == mqtt::TenantQuotas{.sessions = 1});
    }
    SECTION("it does not answer, and then does") {
        scene.here.sums.take(NodeId(2), {});
        scene.here.sums.settle(false);
        CHECK(scene.amounts().sessions == 1);
        scene.round(old_node);
        CHECK(scene.amounts().sessions == 2);
    }
    SECTION("it has left") {
        scene.here.sums.forget_all_but({});
        scene.here.sums.settle(false);
        CHECK(scene.amounts().sessions == 1);
    }
    SECTION("all tenants are removed, and one is created again") {
        scene.there.table.of("t7")->leave(5);
        scene.tenants = TenantTable();
        scene.follow();
        scene.round(old_node);
        CHECK(scene.round() == 0);
        scene.tenants.put({"t7", "other/"});
        scene.follow();
        scene.round(old_node);
        CHECK(scene.amounts() == mqtt::TenantQuotas());
    }
}

TEST_CASE("A retained message counts in a round that comes before it is stored", "[G17]") {
    UsageScene scene;
    scene.tenants.put({"t7", "t7/", {.retained = 2}});
    scene.follow();
    const std::shared_ptr<TenantUsage> usage = scene.here.table.of("t7");
    REQUIRE(usage->may_retain(1, std::nullopt));
    usage->stored_changed({.retained = 1, .retained_bytes = 1}, 1, 1);
    scene.round();
    REQUIRE(usage->may_retain(1, std::nullopt));
    scene.round();
    CHECK(usage->retained_obstacle(1) != nullptr);
    const bool stored = GENERATE(false, true);
    if (stored) usage->stored_changed({.retained = 1, .retained_bytes = 1}, 1, 1);
    scene.round();
    CHECK((usage->retained_obstacle(1) != nullptr) == stored);
}

TEST_CASE("A shard is told which prefixes have changed, or to count all", "[tenants]") {
    UsageScene scene;
    UsageTable& table = scene.here.table;
    const uint64_t before = table.version();
    scene.tenants.put({"t7", "t7/", {.sessions = 1}});
    scene.tenants.put({.name = "t8", .prefix = "t8/", .removed = true});
    scene.follow();
    const cluster::TenantPrefixes told = table.prefixes(before);
    REQUIRE(told.changed);
    CHECK(*told.changed == std::vector<std::pair<std::string, std::string>>{{"t8", "t8/"}});
    CHECK(told.owner_of("t7/x") == "t7");
    CHECK(told.owner_of("t8/x").empty());
    for (int at = 0; at < 5000; ++at)
        scene.tenants.put({"u" + std::to_string(at), "u" + std::to_string(at) + "/"});
    scene.follow();
    CHECK_FALSE(table.prefixes(told.version).changed);
    CHECK(table.prefixes(table.version()).changed->empty());
}

TEST_CASE("The first tenant makes no shard count all its retained messages", "[G17]") {
    UsageTable table;
    const uint64_t before = table.version();
    table.follow(std::make_shared<const TenantTable>(std::vector<mqtt::TenantRecord>{{"a", "a/"}}));
    const cluster::TenantPrefixes told = table.prefixes(before);
    REQUIRE(told.changed);
    CHECK(*told.changed == std::vector<std::pair<std::string, std::string>>{{"a", "a/"}});
}

}  // namespace quorate::broker
