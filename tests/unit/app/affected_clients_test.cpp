// A change of `meta` reaches the clients that a walk over all would find, and costs no more beside
// many others.
#include <fstream>

#include <fmt/format.h>

#include "broker/frontend/sessionless_publisher.h"
#include "broker/security/affected_by.h"
#include "broker/security/cluster_bans.h"
#include "broker/security/cluster_users.h"
#include "proto/base/environment.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using cluster::UserTable;

// A client without a socket, which some method has let in.
class ProvedClient final : public SessionlessPublisher {
  public:
    ProvedClient(FrontEndRig& rig, Proof proof, const std::string& id)
        : SessionlessPublisher(rig.front_end, &rig.status.publish_api) {
        open({.counted = false}, std::make_unique<Proof>(std::move(proof)));
        begin_login(id);
        feed();
    }
    ~ProvedClient() override { close(); }
    ProvedClient(const ProvedClient&) = delete;
    ProvedClient& operator=(const ProvedClient&) = delete;

    using SessionlessPublisher::finish_login;
    [[nodiscard]] bool ended() const { return state() == State::Ended; }
    PeerAddress peer() const override { return {}; }
    uint16_t listener() const override { return 0; }
};

std::string some_hash(char letter) {
    return "$6$c2FsdHNhbHQ=$" + std::string(84, letter) + "AA==";
}

// A loop that follows the records of `meta` as the main thread makes it.
class RightsScene {
  public:
    RightsScene() {
        const TempDir dir;
        std::ofstream(dir.file("users")) << "u0:" << some_hash('A') << "\nu1:" << some_hash('A');
        AuthOptions options;
        options.chains = {{AuthMethod::ClusterUsers, AuthMethod::PasswordFile, AuthMethod::Hook}};
        options.password_file = dir.file("users");
        std::vector<AuthFault> faults;
        files_ = AuthChain::load(options, faults);
        REQUIRE(files_ != nullptr);
        change("#logins", "1");
    }

    void change(const std::string& key, const std::optional<std::string>& text) {
        const auto before = records_;
        records_ = std::make_shared<const UserTable>(
            before->with(std::array{cluster::TextChange{key, text}}));
        options_.auth =
            files_->with_cluster_users(std::make_shared<ClusterUsers>(records_, 0, nullptr));
        options_.bans = joined_bans(nullptr, records_);
        options_.tenants = records_->tenants();
        AffectedClients affected;
        add_affected_logins(*before, *records_, affected);
        rig.front_end.reconfigure(options_, affected);
    }
    void review_all() { rig.front_end.reconfigure(options_); }
    // Returns null if the method does not know the user.
    ProvedClient* connect(const std::string& user, AuthMethod method, const std::string& id) {
        Proof proof;
        proof.username = user;
        proof.method = method;
        if (method != AuthMethod::Hook) {
            const std::optional<PasswordUser> known = options_.auth->user(method, user);
            if (!known) return nullptr;
            proof.groups = known->groups;
            proof.entry = known->entry;
            proof.of_cluster = method == AuthMethod::ClusterUsers;
        }
        Identity identity = options_.auth->identify(user, login_of(proof), proof.groups, {});
        proof.groups = std::move(identity.groups);
        proof.stored = identity.stored;
        return clients.emplace_back(std::make_unique<ProvedClient>(rig, proof, id)).get();
    }
    // Returns how many there were.
    std::size_t drop_ended() { return std::erase_if(clients, std::mem_fn(&ProvedClient::ended)); }
    Authenticator& authenticator() { return rig.front_end.authenticator(); }

    FrontEndRig rig;
    std::vector<std::unique_ptr<ProvedClient>> clients;

  private:
    std::shared_ptr<const AuthChain> files_;
    std::shared_ptr<const UserTable> records_ = std::make_shared<const UserTable>();
    FrontEndOptions options_;
};

mqtt::TenantRecord some_tenant(Random& random, const std::string& name) {
    mqtt::TenantRecord record{name, name + (random.below(8) == 0 ? "/x/" : "/")};
    record.access = random.below(2) == 0 ? mqtt::TenantAccess::Open : mqtt::TenantAccess::Closed;
    record.quotas.sessions = random.below(2);
    record.removing = random.below(8) == 0;
    if (record.removing || random.below(8) != 0) return record;
    return {.name = name,
            .prefix = record.prefix,
            .removed = true,
            .access = mqtt::TenantAccess::Closed};
}

// Returns the key and the text of a record of this kind.
std::pair<std::string, std::string> some_record(Random& random, std::size_t kind) {
    const std::string user = fmt::format("u{}", random.below(6));
    const std::string tenant = fmt::format("t{}", random.below(2));
    const std::array<std::string, 4> groups{"", ":staff", ":$login:hook", ":$tenant:" + tenant};
    const std::array<std::string, 3> hashes{"!", some_hash('B'), some_hash('C')};
    switch (kind) {
        case 0:
            return {user, hashes.at(random.below(3)) + groups.at(random.below(4))};
        case 1:
            return {cluster::removed_key(user), "!:"};
        case 2:
            return {"#ban user " + user, "never"};
        case 3:
            return {
                fmt::format("#ban client {}c{}",
                            random.below(2) == 0 ? "" : "$tenant/" + tenant + "/", random.below(4)),
                "never"};
        default:
            return {mqtt::tenant_key(tenant), mqtt::tenant_text(some_tenant(random, tenant))};
    }
}

std::string some_list(Random& random) {
    std::string text = "rules:\n";
    for (uint64_t left = 1 + random.below(2); left > 0; --left) {
        const uint64_t n = random.below(3);
        const std::array whom{fmt::format(", user: u{}", n),
                              fmt::format(", user: u{}", n),
                              fmt::format(", tenant: t{}", n),
                              fmt::format(", tenant: t{}, user: u0", n),
                              fmt::format(", user: u{}, cross_tenant: t{}", n, random.below(3)),
                              fmt::format(", user: u{}, cross_tenant: \"*\"", n),
                              std::string(n == 0 ? ", tenant: \"*\"" : ", group: staff")};
        const std::string& who = whom.at(random.below(whom.size()));
        const bool allows = who.contains("cross_tenant") || random.below(3) != 0;
        text += fmt::format("  - {{{}: all, topic: \"{}\"{}}}\n", allows ? "allow" : "deny",
                            random.below(2) == 0 ? "#" : "a", who);
    }
    return text;
}

// All that a client may do. `tenant` may be null.
std::string rights_of(const AccessRules& rules, const TenantTable& tenants, const std::string& user,
                      const mqtt::Mount* tenant) {
    const std::array<std::string, 1> groups{"staff"};
    Principal who;
    who.username = user;
    who.groups = std::span(groups).first(user == "u1" ? 1 : 0);
    who.tenants = &tenants;
    who.tenant = tenant;
    std::string verdicts;
    for (const std::string_view own : {"a", "b", "t0/a", "t1/a", "t2/a"}) {
        const std::string topic = tenant != nullptr ? tenant->topic(own) : std::string(own);
        const AccessKinds kind = subscribe_kind(mqtt::QoS::AtMostOnce, false);
        verdicts += rules.decide(who, topic, kAllPublish).allowed ? 'y' : 'n';
        verdicts += rules.decide_subscription(who, topic, kind).allowed ? 'y' : 'n';
    }
    return verdicts;
}

bool names_key(const AffectedClients& affected, AffectedClients::By by, std::string_view name) {
    return affected.all() ||
           std::ranges::contains(affected.keys(), AffectedClients::key_of(by, name));
}

}  // namespace

TEST_CASE("A change ends every client that a review of all would end", "[G9]") {
    constexpr std::array kMethods{AuthMethod::ClusterUsers, AuthMethod::PasswordFile,
                                  AuthMethod::Hook};
    Random random(92);
    RightsScene scene;
    std::array<std::size_t, 5> ended_by{};
    for (int round = 0; round < 1500; ++round) {
        for (int more = 0; more < 3 && scene.clients.size() < 24; ++more) {
            ProvedClient* const client =
                scene.connect(fmt::format("u{}", random.below(6)), kMethods.at(random.below(3)),
                              fmt::format("c{}", random.below(4)));
            // The logins of the others are under way during the change.
            if (client != nullptr && random.below(4) != 0) client->finish_login();
        }
        scene.review_all();
        scene.drop_ended();
        const std::size_t kind = random.below(ended_by.size());
        const auto [key, text] = some_record(random, kind);
        const bool puts = kind == 0 || kind == 4 ? random.below(5) != 0 : random.below(4) == 0;
        scene.change(key, puts ? std::optional(text) : std::nullopt);
        ended_by.at(kind) += scene.drop_ended();
        scene.review_all();
        INFO("round " << round << ": " << key << " = " << (puts ? text : "nothing"));
        REQUIRE(scene.drop_ended() == 0);
        if (!scene.clients.empty()) scene.clients.erase(scene.clients.begin());
    }
    for (const std::size_t count : ended_by)
        CHECK(count > 0);
}

TEST_CASE("A change looks at its own clients alone, and a review of all goes in slices", "[G9]") {
    const int count = GENERATE(300, 3000);
    RightsScene scene;
    for (int at = 0; at < count; ++at) {
        const std::string name = fmt::format("d{}", at);
        REQUIRE(scene.connect(name, AuthMethod::Hook, name)->finish_login());
    }
    const uint64_t before = scene.authenticator().reviewed();
    scene.change("new", some_hash('B'));
    scene.change("#tenant t", mqtt::tenant_text({"t", "t/"}));
    scene.change("#token t", "admin 00 0");
    CHECK(scene.drop_ended() == 0);
    scene.change("#ban client d7", "never");
    scene.change("d8", some_hash('B'));
    CHECK(scene.drop_ended() == 2);
    CHECK(scene.authenticator().reviewed() - before <= 8);

    scene.review_all();
    CHECK(scene.authenticator().reviewing() == (count == 3000));
    CHECK(scene.rig.until([&] { return !scene.authenticator().reviewing(); }));
    CHECK(scene.authenticator().reviewed() - before >= static_cast<uint64_t>(count));
}

TEST_CASE("Many clients of one user are ended in slices, but before they meet other rules",
          "[G9]") {
    RightsScene scene;
    for (int at = 0; at < 600; ++at)
        REQUIRE(scene.connect("fleet", AuthMethod::Hook, std::to_string(at))->finish_login());
    scene.change("#ban user fleet", "never");
    REQUIRE(scene.authenticator().reviewing());
    SECTION("alone") {
        CHECK(scene.rig.until([&] { return !scene.authenticator().reviewing(); }));
    }
    SECTION("with other rules") {
        scene.rig.front_end.set_rules(std::make_shared<const AccessRules>(), 2, {});
    }
    SECTION("with another mark of a tenant, which leaves the rules as they are") {
        scene.rig.front_end.set_rules(nullptr, 2, {});
    }
    CHECK(scene.drop_ended() == 600);
}

TEST_CASE("A client that a change of a list or a tenant leaves out keeps its rights", "[G9]") {
    using enum AffectedClients::By;
    Random random(92);
    cluster::MetaRules texts{{"0", some_list(random)}};
    ParsedLists lists;
    auto rules = join_access_rules(nullptr, texts, {}, false, &lists).value();
    TenantTable tenants({{"t0", "t0/"}, {"t1", "t1/"}, {"t2", "t2/"}});
    std::size_t left_out = 0;
    for (int round = 0; round < 400; ++round) {
        const auto [old_rules, old_lists, old_tenants] = std::tuple(rules, lists, tenants);
        AffectedClients affected;
        if (random.below(2) == 0) {
            const std::string name = std::to_string(random.below(3));
            texts[name] = some_list(random);
            if (texts.size() > 1 && random.below(4) == 0) texts.erase(name);
            rules = join_access_rules(nullptr, texts, {}, false, &lists).value();
            for (const auto& [each, list] : lists)
                CHECK((each == name || list == old_lists.at(each)));
            add_affected_by_lists(old_lists, lists, affected);
        } else {
            mqtt::TenantRecord record = some_tenant(random, fmt::format("t{}", random.below(3)));
            record.prefix = record.name + "/";
            // A tombstone is taken over only once nothing of its tenant is in use.
            const bool is_new = tenants.find(record.name) == nullptr;
            tenants.put(record);
            if (is_new) continue;
            add_affected_by_tenants(&old_tenants, &tenants, rules.get(), affected);
        }
        for (const std::string user : {"u0", "u1", "u2", "other"}) {
            for (const std::string_view name : {"", "t0", "t1", "t2"}) {
                if (names_key(affected, User, user) || names_key(affected, Tenant, name)) continue;
                const mqtt::Mount* const mount =
                    name.empty() ? nullptr : tenants.named(name)->mount.get();
                INFO("round " << round << ": " << user << " in " << name);
                REQUIRE(rights_of(*old_rules, old_tenants, user, mount) ==
                        rights_of(*rules, tenants, user, mount));
                ++left_out;
            }
        }
    }
    CHECK(left_out > 1000);
}

}  // namespace quorate::broker::test
