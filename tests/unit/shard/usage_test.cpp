// What a shard counts and lists as it changes, so that nobody has to walk it.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"
#include "tests/unit/shard/invariants.h"
#include "tests/unit/shard/random_commands.h"

namespace quorate::cluster::testing {
namespace {

class TestTracker final : public UsageTracker {
  public:
    struct Sums final : UsageSink {
        void stored_changed(const StoredUsage& change, int64_t in_all, int64_t in_led) override {
            held.add(change, in_all);
            led.add(change, in_led);
        }
        StoredUsage held;
        StoredUsage led;
    };

    // Creates the tenant, or removes it if it exists.
    void toggle(const std::string& name, const std::string& prefix) {
        if (prefixes_.erase(name) == 0) prefixes_[name] = prefix;
        changes_.emplace_back(name, prefix);
    }
    [[nodiscard]] const Sums& of(std::string_view tenant) {
        (void)sink_of(tenant);
        return *sums_.at(std::string(tenant));
    }

    std::shared_ptr<UsageSink> sink_of(std::string_view tenant) override {
        return sums_.try_emplace(std::string(tenant), std::make_shared<Sums>()).first->second;
    }
    void replicas_changed(int difference) override { replicas += difference; }
    TenantPrefixes prefixes(uint64_t since) const override {
        TenantPrefixes out{version()};
        out.owner_of = [this, all = prefixes_](std::string_view topic) -> std::string_view {
            ++looks;
            for (const auto& [name, prefix] : all) {
                const std::string level = std::string(topic) + "/";
                if (level.starts_with(prefix) || topic.starts_with(mqtt::tenant_root(name)))
                    return name;
            }
            return {};
        };
        if (since != 0 && tells_changes)
            out.changed.emplace(changes_.begin() + static_cast<int>(since), changes_.end());
        return out;
    }
    bool has_tenants() const override { return !prefixes_.empty(); }
    bool may_retain(std::string_view, uint64_t, std::optional<uint64_t>) override { return true; }
    uint64_t version() const override { return changes_.size(); }
    TenantLookup lookup() const override { return {}; }

    int replicas = 0;
    bool tells_changes = true;
    mutable uint64_t looks = 0;

  private:
    std::map<std::string, std::string> prefixes_;
    std::vector<std::pair<std::string, std::string>> changes_;
    std::map<std::string, std::shared_ptr<Sums>> sums_;
};

ShardOptions tracked_by(TestTracker& tracker) {
    ShardOptions options;
    options.tenants = &tracker;
    return options;
}

TEST_CASE("A replica's usage is what a fresh load finds, and goes with it", "[G17][tenants]") {
    StoredUsage seen;
    for (uint64_t seed = 1; seed <= 12; ++seed) {
        INFO("seed " << seed);
        TestTracker tracker;
        Harness harness(tracked_by(tracker), 1);
        Random random(seed);
        RandomCommands commands([&random](uint64_t bound) { return random.below(bound); });
        commands.add_waiting();
        commands.add_tenant_group();
        commands.add_budgets();
        commands.add_suspensions();
        harness.state().set_usage_role(UsageRole::Leader);
        for (int step = 1; step <= 400; ++step) {
            tracker.tells_changes = random.chance(3, 4);
            if (random.chance(1, 20)) tracker.toggle("acme", random.chance(1, 2) ? "t/" : "t/x/");
            if (random.chance(1, 20)) tracker.toggle("bolt", "u/");
            harness.now = ClusterTime(harness.now.value() + random.below(500));
            commands.aim_at(harness.state().sessions(SessionId(), 100));
            harness.apply_bytes(commands.next(), false);
            REQUIRE(broken_invariant(harness.state()).empty());
            const StoredUsage counted = tracker.of("acme").held;
            seen.add(counted);
            if (step % 40 != 0) continue;
            REQUIRE(tracker.of("acme").led == counted);
            harness.restart();
            REQUIRE(tracker.of("acme").held == StoredUsage());
            REQUIRE(tracker.replicas == 0);
            harness.state().set_usage_role(UsageRole::Follower);
            REQUIRE(tracker.of("acme").held == counted);
            REQUIRE(tracker.of("acme").led == StoredUsage());
            REQUIRE(tracker.replicas == 1);
            harness.state().set_usage_role(UsageRole::Leader);
        }
    }
    CHECK((seen.sessions > 0 && seen.retained > 0 && seen.delayed_bytes > 0));
    CHECK(seen.queued_bytes > seen.delayed_bytes);
}

TEST_CASE("A new tenant's retained messages are found without a look at others", "[tenants]") {
    TestTracker tracker;
    tracker.toggle("bolt", "b/");
    Harness harness(tracked_by(tracker), 1);
    harness.state().set_usage_role(UsageRole::Leader);
    const auto retain = [&harness](const std::string& topic) {
        harness.apply(harness.header(), Retain{flat(topic, "v", mqtt::QoS::AtLeastOnce, true)},
                      false);
    };
    for (int at = 0; at < 200; ++at)
        retain("site/a-" + std::to_string(at));
    for (const char* topic : {"site/a", "site/a/1", "site/a0", "$tenant/acme/$x", "b/1"})
        retain(topic);
    tracker.looks = 0;
    tracker.toggle("acme", "site/a/");
    harness.state().follow_tenants();
    CHECK(tracker.of("acme").held.retained == 3);
    CHECK(tracker.looks < 10);
    tracker.toggle("acme", "site/a/");
    harness.state().follow_tenants();
    CHECK(tracker.of("acme").held == StoredUsage());
    CHECK(tracker.of("bolt").held.retained == 1);
}

TEST_CASE("Searches and budgets pass over the sessions that keep nothing", "[tenants][G17]") {
    using Ids = std::vector<SessionId>;
    using Keeping = ShardState::Keeping;
    ShardOptions options;
    options.queue_messages_max = 2000;
    Harness harness(options, 1);
    const auto subscribe_and_leave = [&harness](const std::string& filter) {
        Attach attach;
        attach.client_id = filter;
        attach.session_expiry_s = 60;
        attach.connection.incarnation = Harness::default_lane().incarnation;
        harness.apply(harness.header(), attach, false);
        const auto made = std::get<AttachResult>(harness.actions.answers.back().result);
        harness.apply(harness.header(),
                      Subscribe{made.session, made.epoch, {{filter, mqtt::QoS::AtLeastOnce}}},
                      false);
        harness.apply(harness.header(), Detached{made.session, made.epoch, DetachHow::Lost, {}, {}},
                      false);
        return made.session;
    };
    for (int at = 0; at < 200; ++at)
        subscribe_and_leave("site/" + std::to_string(at) + "/in");
    const SessionId reader = subscribe_and_leave("site/a/#");
    const std::string message = flat("site/a/1", "m");
    const std::vector<std::string> prefixes{"site/a/"};
    for (uint64_t queued = 1; queued <= kOfflineBacklogMessages; ++queued) {
        REQUIRE(harness.state().sessions_keeping(Keeping::Backlog, {}, 9).empty());
        harness.apply(harness.header(), Enqueue{message, {}, {}}, false);
    }
    for (int loads = 0; loads < 2; ++loads) {
        CHECK(harness.state().sessions_under(prefixes, {}, 9) == Ids{reader});
        for (const Keeping what : {Keeping::Anything, Keeping::OutsideTenants, Keeping::Backlog})
            CHECK(harness.state().sessions_keeping(what, {}, 9) == Ids{reader});
        HoldingCursor cursor;
        std::vector<Holding> holdings;
        CHECK(harness.state().holdings(cursor, 1000, holdings) < 100);
        CHECK(holdings.size() == 1);
        harness.restart();
    }
}

}  // namespace
}  // namespace quorate::cluster::testing
