#include "broker/ctl/upgrade_checks.h"

#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace upgrade_checks_test {

using Lines = std::vector<std::string>;

// A cluster of 0.6.0.
struct OldCluster : UpgradeFacts {
    OldCluster() { status.set_feature_level(17); }

    [[nodiscard]] Lines found() const {
        Lines out;
        for (const UpgradeFinding& each : upgrade_findings(*this))
            out.push_back(each.code + " " + each.subject);
        return out;
    }
    v1::Option& option(const char* name, const char* value) {
        v1::Option& added = *options.add_options();
        added.set_option(name);
        added.set_value(value);
        return added;
    }
    v1::ConnectorShowReply& connector(const std::string& name, const std::string& keys) {
        v1::ConnectorShowReply& shown = connectors.emplace_back();
        shown.mutable_connector()->set_name(name);
        shown.mutable_connector()->set_lag_known(true);
        shown.set_definition("connectors: {" + name + ": {" + keys + "}}");
        for (int number = 0; number < 2; ++number) {
            shown.add_partitions()->set_queue_messages_max(100);
            shown.mutable_partitions(number)->set_queue_bytes_max(1000);
        }
        return shown;
    }
};

TEST_CASE("a declared queue keeps its policy only if it is over half full", "[ctl]") {
    OldCluster old;
    v1::DeclaredQueue& queue = *old.queues.add_queues();
    queue.set_name("jobs");
    queue.set_tenant("acme");
    queue.set_dead_letter_group("dead");
    queue.mutable_settings()->set_full("pace");
    queue.mutable_settings()->set_max_messages(100);
    queue.mutable_settings()->set_max_bytes(1000);
    queue.set_queued(50);
    queue.set_queued_bytes(500);
    CHECK(old.found() == Lines{"will_refuse queue acme/jobs"});
    queue.set_queued_bytes(501);
    CHECK(old.found() == Lines{"keeps_old_policy queue acme/jobs"});
    CHECK(upgrade_findings(old)[0].advice.contains("queue set jobs --tenant acme --full reject"));
    queue.mutable_settings()->set_full("drop_oldest");
    old.groups["dead"].set_queued_bytes(501);
    CHECK(old.found().empty());
    queue.mutable_settings()->set_full("reject");
    CHECK(old.found() == Lines{"dead_letters_filling queue acme/jobs"});
    old.status.set_feature_level(18);
    CHECK(old.found().empty());
}

TEST_CASE("a connector is affected if it queues and names no policy", "[ctl]") {
    OldCluster old;
    old.connector("sink", "from: a, queue: {bytes: 1GiB}");
    old.connector("named", "from: a, queue: {full: drop_oldest}")
        .mutable_partitions(0)
        ->set_lag(99);
    old.connector("past", "from: a, history: {age: 1h}");
    old.connector("inbound", "in: [a]");
    old.connector("behind", "out: [a]").mutable_partitions(1)->set_lag(51);
    CHECK(old.found() == Lines{"keeps_old_policy connector behind", "will_refuse connector sink"});
}

TEST_CASE("a connector's dead letters are judged by the limits that they will have", "[ctl]") {
    OldCluster old;
    v1::ConnectorShowReply& shown = old.connector("plain", "");
    const Lines filling{"dead_letters_filling connector plain"};
    shown.mutable_connector()->set_dead_letters_kept(100'000);
    shown.mutable_connector()->set_dead_letters_kept_bytes(32U << 20U);
    CHECK(old.found().empty());
    shown.mutable_connector()->set_dead_letters_kept_bytes(33U << 20U);
    CHECK(old.found() == filling);
    shown.mutable_partitions(0)->set_queue_bytes_max(1U << 30U);
    CHECK(old.found().empty());
    shown.set_definition("connectors: {plain: {dead_letter_queue: {bytes: 40MiB}}}");
    CHECK(old.found() == filling);
    shown.set_definition(
        "connectors: {plain: {dead_letter_queue: {bytes: 40MiB}, queue: {full: drop_oldest}}}");
    CHECK(old.found().empty());
}

TEST_CASE("cross_tenant is found where it is a flag, and not where it is a name", "[ctl]") {
    OldCluster old;
    old.acl_lists["flag"] = "rules:\n- {allow: all}\n- {allow: all, cross_tenant: 'True'}\n";
    old.acl_lists["names"] = "rules: [{cross_tenant: [true]}, {cross_tenant: '*'}, 5]";
    old.tenants = {"true"};
    old.acl_lists["own"] = "rules: [{allow: all, tenant: '*'}]";
    old.acl_lists["broken"] = "rules: [";
    CHECK(old.found() == Lines{"cross_tenant_true acl flag"});
    CHECK(upgrade_findings(old)[0].text.contains("line 3"));
}

TEST_CASE("tombstones and a placeholder in a tenant's prefix are announced", "[ctl]") {
    OldCluster old;
    old.tenant_prefixes = {{"acme", "tenants/acme/"}, {"bolt", "site/%u/"}};
    CHECK(old.found() == Lines{"tenant_tombstones tenants", "tenant_prefix_literal tenant bolt"});
}

TEST_CASE("the rules and tenants that the closed ACL affects are found", "[ctl]") {
    OldCluster old;
    old.tenants = {"acme", "bolt"};
    old.tenant_users["ann"] = "viewers,$tenant:acme";
    old.acl_lists["fine"] =
        "rules: [{deny: all, user: bob}, {deny: all, user: ann, tenant: acme}, {deny: all},"
        " {allow: all, topic: '${username}/${clientid}', cross_tenant: false}]";
    CHECK(old.found() == Lines{"tenant_marked_open 1 tenant"});
    CHECK(upgrade_findings(old)[0].text.contains("selects bolt."));
    old.acl_lists["a"] = "rules: [{deny: publish, group: [x, viewers]}]";
    old.acl_lists["b"] = "rules: [{allow: all, tenant: [bolt, Acme]}]";
    old.acl_lists["c"] = "rules: [{allow: all, topic: [x, 'd/${clientid}']}]";
    old.option("auth.acl", "\"\"");
    v1::Option& ids = old.option("auth.client_ids", "\"\"");
    CHECK(old.found() == Lines{"deny_binds_tenant acl a", "rule_tenant_unknown acl b",
                               "acl_trusts_client_ids acl c"});
    ids.set_value("\"${username}\"");
    CHECK(old.found().size() == 2);
    old = {};
    old.option("listeners[1].auth.acl", "/etc/acl");
    old.overview.add_problems()->set_code("acl_removed");
    CHECK(old.found() == Lines{"acl_file auth.acl", "acl_removed access rules"});
}

TEST_CASE("users whose reserved group has no value are found", "[ctl]") {
    OldCluster old;
    old.users_lacking_value = {"ann"};
    CHECK(old.found() == Lines{"group_without_value cluster users"});
}

TEST_CASE("a node that expects peers is found only while it is alone", "[ctl]") {
    OldCluster old;
    old.nodes.add_nodes()->set_name("n1");
    v1::Option& expect = old.option("cluster.bootstrap_expect", "1");
    old.nodes.mutable_nodes(0)->set_address("n1:7000");
    v1::Option& seeds = old.option("cluster.seeds", "[\"n1:7000\"]");
    CHECK(old.found().empty());
    seeds.set_value("[\"n1:7000\", \"n2:7000\"]");
    CHECK(old.found() == Lines{"lone_node node n1"});
    seeds.set_value("[]");
    expect.set_value("3");
    CHECK(old.found() == Lines{"lone_node node n1"});
    old.nodes.add_nodes()->set_state("gone");
    CHECK(old.found().empty());
}

TEST_CASE("denied publishers are found unless they use MQTT 5 or are disconnected now", "[ctl]") {
    OldCluster old;
    for (const char* name : {"old", "new", "away"}) {
        v1::DeniedClient& client = *old.overview.add_denied_clients();
        client.set_client_id(name);
        client.mutable_refusals()->set_publishes(1);
    }
    old.overview.add_denied_clients()->mutable_refusals()->set_subscriptions(1);
    old.protocols = {{"old", "3.1.1"}, {"new", "5.0"}};
    v1::Option& action = old.option("auth.deny_action", "ignore");
    CHECK(old.found() == Lines{"publisher_denied client old", "publisher_denied client away"});
    action.set_value("disconnect");
    CHECK(old.found().empty());
    old.content_refusals.add_samples()->set_value(4);
    CHECK(old.found() == Lines{"publishes_refused content rules"});
}

TEST_CASE("logins that will be refused are named, or the options that could lead to them",
          "[ctl]") {
    OldCluster old;
    old.option("auth.cluster_users", "true");
    old.option("auth.certificate_name", "none");
    old.option("auth.hook.format", "quorate");
    old.option("listeners", R"([{url: "tcp://0.0.0.0:1883"}])");
    v1::Option& keys = old.option("auth.jwt.keys", R"("")");
    CHECK(old.found().empty());
    old.logins.insert("psk");
    old.password_users_by_login["psk"] = {"ann", "bob"};
    CHECK(old.found() == Lines{"password_user_login login psk", "shared_names users"});
    CHECK(upgrade_findings(old)[0].text.contains("ann, bob."));
    old.password_users_by_login.clear();
    keys.set_value(R"("https://www.googleapis.com/oauth2/v3/certs")");
    old.option("auth.hook.url", R"("https://users.example/login")");
    old.option("listeners", R"([{url: "grpcs://0.0.0.0:8443"}])");
    CHECK(old.found() == Lines{"shared_names users", "ignored_limit auth.jwt",
                               "ignored_limit auth.hook", "public_issuer auth.jwt",
                               "foreign_client_id publish API"});
}

TEST_CASE("a queue outside tenants is named if its filter matches topics of one", "[ctl]") {
    OldCluster old;
    old.tenant_prefixes["acme"] = "tenants/acme/";
    v1::DeclaredQueue& queue = *old.queues.add_queues();
    queue.set_name("jobs");
    queue.mutable_settings()->set_full("drop_oldest");
    const auto named = [&](const char* filter) {
        queue.set_filter(filter);
        return std::ranges::contains(old.found(), "queue_crosses_tenants queue jobs");
    };
    for (const char* filter : {"#", "+/+/status", "tenants/acme/x", "tenants/#", "$tenant/+/#"})
        CHECK(named(filter));
    for (const char* filter : {"jobs/#", "+/+", "tenants/bolt/#", "+/bolt/x", "$events/#"})
        CHECK_FALSE(named(filter));
    queue.set_tenant("acme");
    CHECK_FALSE(named("#"));
}

}  // namespace upgrade_checks_test
}  // namespace quorate::ctl
