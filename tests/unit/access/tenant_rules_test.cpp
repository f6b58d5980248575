// What the tenants own, and which ACL and queue rules apply on each side of their prefixes.
#include "broker/access/rules_text.h"
#include "broker/queues/queue_rules.h"
#include "broker/tenants/tenant_table.h"
#include "tests/unit/access/rights.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

struct TwoTenants {
    TenantTable table{{{"acme", "tenants/acme/"}, {"globex", "gx/"}}};

    [[nodiscard]] Principal outsider(std::string_view user = "backend") const {
        Principal who;
        who.username = user;
        who.tenants = &table;
        return who;
    }
    [[nodiscard]] Principal member(std::string_view stored_id) const {
        Principal who = outsider("device");
        who.client_id = stored_id;
        who.tenant = table.of_client(stored_id)->mount.get();
        return who;
    }
};

AccessRules tenant_acl(const std::string& items) {
    const std::string text = "rules:\n" + items;
    return parse_access_rules({text, "acl.yaml", {}}).value();
}

bool sends(const AccessRules& acl, const Principal& who, std::string_view topic) {
    return acl.decide(who, topic, kAllPublish).allowed;
}

TEST_CASE("A tenant owns its prefix, the level of the prefix, and its root", "[tenants]") {
    const TwoTenants two;
    for (const char* topic :
         {"tenants/acme/a", "tenants/acme/", "tenants/acme", "tenants/acme/#", "$tenant/acme/$x"})
        CHECK(two.table.owner_of(topic) == two.table.find("acme"));
    for (const char* topic : {"", "/", "tenants", "tenants/acme2/a", "tenants/+/a", "#", "gxx/a",
                              "$tenant/acme", "$tenant/other/$x", "$gx/a"})
        CHECK(two.table.owner_of(topic) == nullptr);
    CHECK(two.table.own_topic("gx/a/b") == "a/b");
    CHECK(two.table.own_topic("$tenant/globex/$x/y") == "$x/y");
    CHECK(two.table.own_topic("other") == "other");
    for (const char* nameless : {"gx", "gx/", "gx/$x", "$tenant/globex/x"})
        CHECK(two.table.own_topic(nameless).empty());
}

TEST_CASE("A rule is for tenants' clients or for the others, never for both", "[tenants][G9]") {
    const TwoTenants two;
    const AccessRules acl = tenant_acl(
        "  - {deny: all, topic: \"devices/#\"}\n"
        "  - {allow: all, tenant: acme, topic: \"devices/${clientid}/#\"}\n"
        "  - {allow: all, topic: \"#\"}\n");
    const Principal pump = two.member("$tenant/acme/pump-7");
    CHECK(sends(acl, pump, "tenants/acme/devices/pump-7/t"));
    CHECK_FALSE(sends(acl, pump, "tenants/acme/devices/pump-8/t"));
    CHECK_FALSE(sends(acl, pump, "tenants/acme/other"));
    CHECK_FALSE(sends(acl, pump, "gx/devices/pump-7/t"));
    const Principal unselected = two.member("$tenant/globex/pump-7");
    CHECK(sends(acl, unselected, "gx/devices/anything"));
    CHECK_FALSE(sends(acl, unselected, "tenants/acme/devices/pump-7/t"));
    CHECK(sends(acl, two.outsider(), "other"));
    CHECK_FALSE(sends(acl, two.outsider(), "gx/a"));
    CHECK_FALSE(
        sends(tenant_acl("  - {allow: all, tenant: \"*\", topic: a}\n"), unselected, "gx/b"));
}

TEST_CASE("Only its mark opens a tenant, and a deny that names a client binds it",
          "[tenants][G9]") {
    using enum mqtt::TenantAccess;
    const AccessRules acl = tenant_acl(
        "  - {deny: all, user: device, topic: \"secret/#\"}\n"
        "  - {deny: publish, group: viewers}\n"
        "  - {deny: all}\n"
        "  - {allow: all, tenant: other}\n");
    CHECK(acl.warnings().empty());
    const std::vector<std::string> viewers{"viewers"};
    const ClientRules token{{rights::allow(kAllPublish, "own")}};
    for (const mqtt::TenantAccess mark : {Unmarked, Closed, Open}) {
        const TenantTable table{{{.name = "acme", .prefix = "a/", .access = mark}}};
        Principal who;
        who.username = "device";
        who.tenants = &table;
        who.tenant = table.find("acme")->mount.get();
        const auto subscribes = [&](const char* filter) {
            return acl
                .decide_subscription(who, filter, subscribe_kind(mqtt::QoS::AtMostOnce, false))
                .allowed;
        };
        CHECK(sends(acl, who, "a/x") == (mark != Closed));
        CHECK(subscribes("a/x/#") == (mark != Closed));
        CHECK(acl.reads_any(who, "a/#") == (mark != Closed));
        CHECK(sends(acl, who, "a/secret/x") == (mark == Unmarked));
        CHECK(subscribes("a/#") == (mark == Unmarked));
        CHECK_FALSE(acl.decide_device_command(who, "a/x", kAllPublish, "pump").allowed);
        who.access = &token;
        CHECK(sends(acl, who, "a/own"));
        CHECK_FALSE(sends(acl, who, "a/x"));
        who.groups = viewers;
        CHECK(sends(acl, who, "a/own") == (mark == Unmarked));
    }
}

TEST_CASE("No rule reaches the topics of a removed tenant", "[tenants][G9]") {
    const TenantTable table{{{.name = "gone", .prefix = "g/", .removed = true}}};
    Principal backend;
    backend.tenants = &table;
    for (const std::string tenant : {"gone", "\"*\""})
        CHECK_FALSE(
            sends(tenant_acl("  - {allow: all, cross_tenant: " + tenant + "}\n"), backend, "g/a"));
}

TEST_CASE("Only cross_tenant lets a client from outside reach a tenant", "[tenants][G9]") {
    const TwoTenants two;
    const AccessRules acl = tenant_acl(
        "  - {allow: all}\n"
        "  - {deny: all, topic: gx/secret}\n"
        "  - {allow: all, user: backend, cross_tenant: globex}\n");
    const AccessKinds subscribe = subscribe_kind(mqtt::QoS::AtLeastOnce, false);
    CHECK(sends(acl, two.outsider(), "gx/a"));
    CHECK(sends(acl, two.outsider(), "$tenant/globex/$x"));
    CHECK_FALSE(sends(acl, two.outsider(), "gx/secret"));
    CHECK_FALSE(sends(acl, two.outsider(), "tenants/acme/a"));
    CHECK(acl.decide_subscription(two.outsider(), "gx/a/#", subscribe).allowed);
    CHECK_FALSE(acl.decide_subscription(two.outsider("eve"), "gx/a/#", subscribe).allowed);

    Principal with_token = two.outsider("eve");
    const ClientRules token{{rights::allow(kAllPublish, "gx/#")}};
    with_token.access = &token;
    with_token.allow_undecided = true;
    CHECK_FALSE(sends(acl, with_token, "gx/a"));
    CHECK_FALSE(sends(AccessRules(), with_token, "gx/a"));
}

TEST_CASE("cross_tenant: true grants every tenant, and false none", "[tenants][G9]") {
    const TenantTable table{{{"acme", "acme/"}, {"true", "true/"}, {"no", "no/"}, {"1", "1/"}}};
    Principal backend;
    backend.tenants = &table;
    const auto reached = [&backend](const AccessRules& acl) {
        std::string topics;
        for (const std::string topic : {"open/", "acme/", "true/", "no/", "1/"})
            topics += sends(acl, backend, topic + "a") ? topic : "";
        return topics;
    };
    const std::string all = "open/acme/true/no/1/";
    for (const auto& [value, topics] :
         std::vector<std::pair<std::string, std::string>>{{"true", all},
                                                          {"TRUE", all},
                                                          {"\"true\"", all},
                                                          {"\"*\"", all},
                                                          {"false", "open/"},
                                                          {"yes", "open/"},
                                                          {"[true]", "open/true/"},
                                                          {"no", "open/no/"},
                                                          {"1", "open/1/"}}) {
        INFO(value);
        CHECK(reached(tenant_acl("  - {allow: all, cross_tenant: " + value + "}\n")) == topics);
        // The merge key makes the cluster store another text.
        const std::string merged = "rules: [{<<: {allow: all}, cross_tenant: " + value + "}]";
        const std::string stored = storable_rules({merged, "plant", {}}).value().text;
        CHECK(reached(parse_yaml_rules({stored, "plant", {}, true}).value()) == topics);
    }
}

TEST_CASE("A name that reads like a flag is warned of, except in a list", "[tenants]") {
    const auto warnings = [](const std::string& condition) {
        return tenant_acl("  - {allow: all, " + condition + "}\n").warnings();
    };
    CHECK(warnings("cross_tenant: yes") ==
          std::vector<std::string>{"acl.yaml:2: cross_tenant \"yes\" is taken as a name; write "
                                   "\"*\" for every tenant, or write [yes] if that is the name"});
    for (const char* condition : {"tenant: true", "user: True", "group: off", "client_id: false"})
        CHECK(warnings(condition).size() == 1);
    for (const char* condition :
         {"cross_tenant: true", "cross_tenant: false", "tenant: [no]", "tenant: 1", "user: y"})
        CHECK(warnings(condition).empty());
}

TEST_CASE("Queue rules keep the accounts of tenants apart", "[tenants]") {
    const TwoTenants two;
    const char* const text =
        "rules:\n"
        "  - {client_id: \"*\", max_queued_messages: 1}\n"
        "  - {tenant: \"*\", group: fleet, client_id: \"pump-*\", max_queued_messages: 2}\n";
    const QueueRules rules = QueueRules::parse(text, "queues.yaml", {9, 4096}).value();
    const std::vector<std::string> groups{"fleet"};
    Principal acme = two.member("$tenant/acme/pump-7");
    Principal globex = two.member("$tenant/globex/pump-7");
    CHECK(rules.match(acme).rule == nullptr);
    acme.groups = globex.groups = groups;
    CHECK(rules.match(acme).rule == &rules.rules()[1]);
    CHECK(rules.match(acme).account != rules.match(globex).account);
    CHECK(rules.warnings().empty());
}

TEST_CASE("A tombstone owns its names, and is no tenant", "[tenants]") {
    const TenantTable table{{{.name = "acme", .prefix = "t/a/", .removed = true}, {"bolt", "b/"}}};
    REQUIRE(table.tombstones().size() == 1);
    const Tenant* const tombstone = &*table.tombstones().begin();
    CHECK(table.find("acme") == nullptr);
    CHECK(table.all().size() == 1);
    CHECK(table.find("bolt") == &*table.all().begin());
    CHECK(table.owner_of("t/a/x") == tombstone);
    CHECK(table.owner_of("$tenant/acme/$events/online/pump") == tombstone);
    CHECK(table.of_share_name("$tenant:acme:workers") == tombstone);
}

}  // namespace
}  // namespace quorate::broker::test
