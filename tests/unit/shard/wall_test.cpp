// The wall between tenants, as a shard checks it at the match (R-22).
#include <array>
#include <map>
#include <set>
#include <string>

#include "cluster/sessions/shared_dispatcher.h"
#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing::wall_test {

using mqtt::TenantGrant;
using mqtt::TenantKey;
using Tenants = std::set<TenantKey>;

constexpr uint32_t kKeepSeconds = 60;
constexpr std::array kTenants{TenantKey{1}, TenantKey{3}, TenantKey{5}};

TenantGrant grant_for(const Tenants& tenants) {
    return TenantGrant({tenants.begin(), tenants.end()});
}

// What a session with one subscription should store.
struct Expected {
    bool subscribed = false;
    bool needs_grant = false;
    Tenants allowed;
    Tenants kept;
    uint64_t lost_at_ms = 0;
    uint64_t queued = 0;

    void told(const Tenants& now_allowed, uint64_t now_ms) {
        if (!std::ranges::includes(now_allowed, allowed)) lost_at_ms = now_ms;
        if (now_ms >= lost_at_ms + uint64_t{kKeepSeconds} * 1000) kept.clear();
        allowed = now_allowed;
        kept.insert(allowed.begin(), allowed.end());
    }
    [[nodiscard]] bool stores(TenantKey tenant) const {
        return subscribed && (!needs_grant || tenant == TenantKey::None || kept.contains(tenant));
    }
};

class WallModel {
  public:
    explicit WallModel(uint64_t seed) : random_(seed) {
        for (const char* client : {"c0", "c1", "c2"}) {
            run_line(harness_, std::string("attach ") + client);
            expected_[client];
        }
    }

    void step() {
        const std::string client = "c" + std::to_string(random_.below(3));
        const uint64_t choice = random_.below(20);
        if (choice < 6) {
            subscribe(client, choice);
        } else if (choice == 6) {
            harness_.now = ClusterTime(harness_.now.value() + 1000 * random_.below(kKeepSeconds));
        } else if (choice == 7) {
            harness_.restart();
        } else {
            publish();
        }
        for (const auto& [name, each] : expected_)
            REQUIRE(harness_.state().session(name)->queued == each.queued);
    }

  private:
    // Kind 0 is a SUBSCRIBE below level 18, and kinds above 2 only change the grant.
    void subscribe(const std::string& client, uint64_t kind) {
        const SessionView view = *harness_.state().session(client);
        Expected& model = expected_.at(client);
        Subscribe body{view.id, view.epoch, {}};
        if (kind <= 2) {
            body.requests.push_back({"#", mqtt::QoS::AtLeastOnce});
            model.subscribed = true;
            model.needs_grant = kind != 0;
        }
        if (kind != 0) {
            Tenants allowed;
            for (const TenantKey tenant : kTenants) {
                if (random_.chance(1, 3)) allowed.insert(tenant);
            }
            body.grant = {grant_for(allowed), kKeepSeconds};
            model.told(allowed, harness_.now.value());
        }
        harness_.apply(harness_.header(), body);
    }

    void publish() {
        const TenantKey tenant =
            random_.chance(1, 4) ? TenantKey::None : kTenants.at(random_.below(3));
        std::set<SessionId> live;
        harness_.state().match(
            "t", 0, [&live](const MatchedSession& each) { live.insert(each.session); }, nullptr,
            tenant);
        const std::string message = flat("t", "x");
        harness_.apply(harness_.header(),
                       Enqueue{.message = message, .source = {}, .only = {}, .tenant = tenant});
        for (auto& [name, each] : expected_) {
            const SessionId id = harness_.state().session(name)->id;
            CHECK(live.contains(id) == each.stores(tenant));
            CHECK(harness_.state().requeues(id, "t", tenant) == each.stores(tenant));
            if (each.stores(tenant)) ++each.queued;
        }
    }

    Random random_;
    Harness harness_;
    std::map<std::string, Expected> expected_;
};

TEST_CASE("A session stores the tenants that it has or has lately lost, and no others",
          "[G9][R-22]") {
    for (uint64_t seed = 1; seed <= 8; ++seed) {
        INFO("seed " << seed);
        WallModel model(seed);
        for (int step = 0; step < 150; ++step)
            model.step();
    }
}

TEST_CASE("A replay passes over the retained messages of other tenants", "[G9][R-22]") {
    Harness harness;
    run_line(harness, "attach c1");
    const SessionView view = *harness.state().session("c1");
    Subscribe body{
        view.id, view.epoch, {{.filter = "#", .qos = mqtt::QoS::AtLeastOnce, .replay = true}}};
    body.grant = {grant_for({kTenants[0]}), 0};
    harness.apply(harness.header(), body);
    const ReplayId id =
        std::get<SubscribeResult>(harness.actions.answers.at(0).result).filters[0].replay;
    const std::array messages{flat("a", "own"), flat("b", "granted"), flat("c", "foreign")};
    Replay page{view.id, "#", id, {}, {messages.begin(), messages.end()}, {}};
    page.tenants = {TenantKey::None, kTenants[0], kTenants[1]};
    harness.apply(harness.header(), page);
    CHECK_FALSE(std::get<ReplayResult>(harness.actions.answers.at(0).result).left);
    CHECK(harness.state().session("c1")->queued == 2);
}

TEST_CASE("A member's route carries its grant, and the grant ends with its session", "[R-22]") {
    Harness harness;
    run_line(harness, "attach c1");
    const SessionView view = *harness.state().session("c1");
    const auto route = [&] { return harness.state().wanted_routes({}, 9).at(0).route; };
    Subscribe body{view.id, view.epoch, {{"$share/g/#", mqtt::QoS::AtLeastOnce}}};
    harness.apply(harness.header(), body);
    CHECK_FALSE(route().settings.grant);
    RouteSerial serial = route().serial;
    body.grant.emplace();
    harness.apply(harness.header(), body);
    CHECK((route().settings.grant == TenantGrant()));
    CHECK(route().serial > std::exchange(serial, route().serial));
    harness.apply(harness.header(),
                  Subscribe{view.id, view.epoch, {}, 0, GrantChange{TenantGrant::for_all(), 0}});
    CHECK((route().settings.grant == TenantGrant::for_all()));
    const auto& result = std::get<SubscribeResult>(harness.actions.answers.at(0).result);
    CHECK(result.filters.at(0).wait_for == route().serial);
    harness.apply(harness.header(), Detached{view.id, view.epoch, DetachHow::Normal, 0, {}});
    CHECK_FALSE(harness.state().session("c1"));
}

TEST_CASE("No strategy picks a member without the grant, and a hash keeps to one", "[G15][R-22]") {
    using enum SharedStrategy;
    std::vector<GroupMember> members(4);
    for (std::size_t at = 0; at < members.size(); ++at) {
        members[at].member = Destination::to_session(ShardId(0), SessionId(at + 1));
        members[at].settings.grant = grant_for({kTenants.at(at % 2)});
    }
    for (const SharedStrategy strategy : {RoundRobin, Random, HashClientId, HashTopic, Sticky}) {
        SharedDispatcher dispatcher(strategy, 1);
        dispatcher.set_members(members);
        std::set<SessionId> picked;
        for (int turn = 0; turn < 20; ++turn) {
            const auto member = dispatcher.pick({.tenant = kTenants[1]});
            REQUIRE(member);
            CHECK(member->settings.stores(kTenants[1]));
            picked.insert(member->member.session);
            dispatcher.unpick(member->member);
        }
        CHECK(picked.size() == (strategy == RoundRobin || strategy == Random ? 2U : 1U));
        CHECK_FALSE(dispatcher.pick({.tenant = kTenants[2]}));
        CHECK(dispatcher.all_in({}, false, kTenants[2]));
    }
}

TEST_CASE("A full queue holds back only the tenants that it stores", "[G1][R-21][R-22]") {
    Harness harness;
    QueueSettings settings{.limits = {1, 4096}, .cross_tenant = CrossTenant::Yes};
    const std::string message = flat("t", "x");
    uint64_t number = 0;
    const auto overfill = [&] {
        harness.apply(harness.header(), DeclareQueue{"g/#", settings});
        for (int i = 0; i < 2; ++i) {
            const OutboxSource source{
                {ShardId(0), Generation(1), {}}, OutboxNumber(++number), {}, {}};
            harness.apply(harness.header(), EnqueueGroup{"g/#", message, source});
        }
        return harness.actions.crowded.at(0);
    };
    const mqtt::MessageView view = *mqtt::decode_message(message);
    const CrowdedQueue wide = overfill();
    CHECK(wide.topics->covers(view, kTenants[0]));
    settings.cross_tenant = CrossTenant::No;
    const CrowdedQueue narrow = overfill();
    CHECK_FALSE(narrow.topics->covers(view, kTenants[0]));
    CHECK(narrow.topics->covers(view, TenantKey::None));
    CHECK(harness.state().is_crowded(narrow));
    CHECK_FALSE(harness.state().is_crowded(wide));
}

TEST_CASE("A grant for too many tenants is one for all, and a disordered one is not read",
          "[R-22]") {
    TenantGrant grant;
    for (uint64_t key = 1; key <= TenantGrant::kTenantsMax; ++key)
        grant.add(TenantGrant({TenantKey{key}}));
    CHECK_FALSE(grant.covers(TenantKey{5000}));
    grant.add(TenantGrant({TenantKey{4000}}));
    CHECK(grant.is_all());
    for (const uint64_t second : {0U, 2U, 3U}) {
        std::string bytes;
        RecordWriter out(bytes);
        out.u16(2);
        out.u64(2);
        out.u64(second);
        RecordReader in(bytes);
        (void)TenantGrant::read(in);
        CHECK(in.finished() == (second == 3));
    }
}

}  // namespace quorate::cluster::testing::wall_test
