#include "broker/access/access_rules.h"

#include <algorithm>

#include "broker/access/rules_text.h"
#include "broker/access/verdict_cache.h"
#include "proto/mqtt/topic.h"
#include "tests/unit/access/rights.h"
#include "tests/unit/access/topic_world.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using mqtt::QoS;

constexpr AccessKinds kPublish = publish_kind(QoS::AtMostOnce, false);
constexpr AccessKinds kSubscribe = subscribe_kind(QoS::AtMostOnce, false);

AccessRules rules(const std::string& items) {
    const std::vector<std::string> listeners = {"tcp://127.0.0.1:1883", "tls://[::]:8883"};
    const std::string text = "rules:\n" + items;
    auto parsed = parse_access_rules({text, "acl.yaml", listeners});
    INFO((parsed ? std::string() : parsed.error().message));
    REQUIRE(parsed.ok());
    return std::move(parsed).value();
}

Principal client(std::string_view client_id, std::string_view username = "") {
    Principal who;
    who.client_id = client_id;
    who.username = username;
    return who;
}

bool may_publish(const AccessRules& of, const Principal& who, std::string_view topic) {
    return of.decide(who, topic, kPublish).allowed;
}

bool may_subscribe(const AccessRules& of, const Principal& who, std::string_view filter) {
    return of.decide_subscription(who, filter, kSubscribe).allowed;
}

}  // namespace

TEST_CASE("the first rule that fits decides, and without one nothing is allowed", "[access]") {
    const AccessRules of = rules(
        "  - {deny: publish, topic: a/secret}\n"
        "  - {allow: publish, topic: [\"a/#\", b]}\n"
        "  - {deny: publish, topic: b}\n");
    CHECK(may_publish(of, client("x"), "a/open"));
    CHECK(may_publish(of, client("x"), "b"));
    CHECK_FALSE(may_publish(of, client("x"), "a/secret"));
    CHECK_FALSE(may_publish(of, client("x"), "c"));
    CHECK_FALSE(may_subscribe(of, client("x"), "a/open"));
    CHECK(of.decide(client("x"), "a/secret", kPublish).rule->line == 2);
    CHECK(of.decide(client("x"), "c", kPublish).rule == nullptr);
    CHECK_FALSE(AccessRules().decide(client("x"), "a", kPublish).allowed);
}

TEST_CASE("lists that are joined are asked one after the other", "[access]") {
    const AccessRules first = rules("  - {deny: publish, topic: a/secret}\n");
    const AccessRules second = rules("  - {allow: all, topic: \"a/#\"}\n");
    const AccessRules both = AccessRules::joined(std::vector{&first, &second});
    CHECK(both.size() == 2);
    CHECK(may_publish(both, client("x"), "a/open"));
    CHECK_FALSE(may_publish(both, client("x"), "a/secret"));
    CHECK_FALSE(may_subscribe(both, client("x"), "b"));
    const AccessRules turned = AccessRules::joined(std::vector{&second, &first});
    CHECK(may_publish(turned, client("x"), "a/secret"));
    const auto lenient = parse_access_rules({"topic read b\n", "acl", {}});
    REQUIRE(lenient.ok());
    CHECK(may_subscribe(AccessRules::joined(std::vector{&first, &*lenient}), client("x"), "#"));
}

TEST_CASE("a rule speaks of those who meet all of its conditions", "[access]") {
    const AccessRules of = rules(
        "  - {allow: publish, topic: user, user: [ann, bob]}\n"
        "  - {allow: publish, topic: group, group: staff}\n"
        "  - {allow: publish, topic: id, client_id: c1}\n"
        "  - {allow: publish, topic: nobody, anonymous: true}\n"
        "  - {allow: publish, topic: somebody, anonymous: false}\n"
        "  - {allow: publish, topic: near, address: [10.1.0.0/16, \"2001:db8::/32\"]}\n"
        "  - {allow: publish, topic: door, listener: \"tls://[::]:8883\", user: ann}\n");
    Principal ann = client("c1", "ann");
    const std::vector<std::string> groups = {"guests", "staff"};
    for (const char* topic : {"user", "id", "somebody"})
        CHECK(may_publish(of, ann, topic));
    for (const char* topic : {"group", "nobody", "near", "door"})
        CHECK_FALSE(may_publish(of, ann, topic));
    ann.groups = groups;
    ann.listener = "tls://[::]:8883";
    ann.peer.family = PeerAddress::Family::V4;
    ann.peer.bytes = {10, 1, 200, 3};
    for (const char* topic : {"group", "near", "door"})
        CHECK(may_publish(of, ann, topic));
    ann.peer.bytes = {10, 2, 0, 1};
    CHECK_FALSE(may_publish(of, ann, "near"));
    const Principal guest = client("c2");
    CHECK(may_publish(of, guest, "nobody"));
    for (const char* topic : {"user", "id", "somebody", "door"})
        CHECK_FALSE(may_publish(of, guest, topic));
}

TEST_CASE("QoS, retain and sharing are conditions too", "[access]") {
    const AccessRules of = rules(
        "  - {deny: publish, topic: \"a/#\", retain: true}\n"
        "  - {deny: subscribe, topic: \"a/#\", shared: true}\n"
        "  - {allow: all, topic: \"a/#\", qos: [0, 1]}\n");
    const Principal who = client("x");
    CHECK(of.decide(who, "a/b", publish_kind(QoS::AtLeastOnce, false)).allowed);
    CHECK_FALSE(of.decide(who, "a/b", publish_kind(QoS::AtLeastOnce, true)).allowed);
    CHECK_FALSE(of.decide(who, "a/b", publish_kind(QoS::ExactlyOnce, false)).allowed);
    CHECK(of.decide_subscription(who, "a/+", subscribe_kind(QoS::AtLeastOnce, false)).allowed);
    CHECK_FALSE(of.decide_subscription(who, "a/+", subscribe_kind(QoS::AtMostOnce, true)).allowed);
    // What a message came by is not known: some subscription to its topic would be allowed.
    CHECK(of.decide(who, "a/b", kAllSubscribe).allowed);
    CHECK_FALSE(of.decide(who, "b", kAllSubscribe).allowed);
}

TEST_CASE("each client has places of its own", "[access]") {
    const AccessRules of = rules(
        "  - {allow: all, topic: \"devices/${clientid}/#\"}\n"
        "  - {allow: all, topic: \"users/u-${username}-x/+\"}\n"
        "  - {allow: all, topic: \"${cn}/up\"}\n");
    Principal who = client("d1", "ann");
    CHECK(may_publish(of, who, "devices/d1/up"));
    CHECK(may_publish(of, who, "users/u-ann-x/up"));
    CHECK_FALSE(may_publish(of, who, "devices/d2/up"));
    CHECK_FALSE(may_publish(of, who, "users/u-anna-x/up"));
    CHECK_FALSE(may_publish(of, who, "/up"));
    CHECK(may_subscribe(of, who, "devices/d1/#"));
    CHECK_FALSE(may_subscribe(of, who, "devices/+/up"));
    who.common_name = "box";
    CHECK(may_publish(of, who, "box/up"));
}

TEST_CASE("a name that is a filter opens nothing and escapes nothing", "[access]") {
    const AccessRules of = rules(
        "  - {deny: publish, topic: \"devices/${clientid}/config\"}\n"
        "  - {allow: publish, topic: \"devices/#\"}\n"
        "  - {allow: all, topic: \"${username}/#\"}\n"
        "  - {allow: all, topic: news}\n");
    CHECK(may_publish(of, client("d1"), "devices/d2/config"));
    for (const char* id : {"+", "#", "d1/config/..", "d\x01", "d\xC2\x85"}) {
        INFO(id);
        CHECK_FALSE(may_publish(of, client(id), "devices/d1/config"));
        CHECK_FALSE(may_publish(of, client(id), "devices/d2/up"));
        CHECK(may_publish(of, client(id), "news"));
        CHECK_FALSE(may_subscribe(of, client("x", id), "#"));
        CHECK_FALSE(may_publish(of, client("x", id), "x/up"));
    }
    CHECK_FALSE(may_subscribe(of, client("x", "$SYS"), "$SYS/#"));
    CHECK_FALSE(may_publish(of, client("x"), "/up"));
}

TEST_CASE("a subscription is allowed when all it can match is", "[access]") {
    const AccessRules of = rules(
        "  - {allow: subscribe, topic: a/secret, user: ann}\n"
        "  - {deny: subscribe, topic: +/secret}\n"
        "  - {allow: subscribe, topic: \"a/#\"}\n");
    CHECK(may_subscribe(of, client("x"), "a/b"));
    CHECK_FALSE(may_subscribe(of, client("x"), "a/#"));
    CHECK_FALSE(may_subscribe(of, client("x"), "a/+"));
    CHECK(may_subscribe(of, client("x"), "a/+/+"));
    CHECK(may_subscribe(of, client("x", "ann"), "a/#"));
    CHECK_FALSE(may_subscribe(of, client("x", "ann"), "#"));
    CHECK(of.decide_subscription(client("x"), "a/#", kSubscribe).rule->line == 3);
}

TEST_CASE("subscriptions agree with asking for each topic", "[access]") {
    const std::vector<std::string> topics = all_topics();
    Random random(11);
    constexpr std::array<const char*, 5> kIds = {"a", "b", "+", "$s", ""};
    int allowed = 0;
    for (int round = 0; round < 3000; ++round) {
        std::string items;
        for (uint64_t left = 1 + random.below(5); left > 0; --left) {
            std::string topic = any_filter(random);
            if (random.chance(1, 5)) topic = "${clientid}/" + any_filter(random, 2);
            if (random.chance(1, 8)) topic = "a/${clientid}";
            const char* const user = random.chance(1, 6) ? ", user: u" : "";
            const char* const share = random.chance(1, 6) ? ", shared: true" : "";
            const char* const effect = random.chance(1, 3) ? "deny" : "allow";
            items += std::string("  - {") + effect + ": subscribe" + user + share;
            if (!random.chance(1, 20)) items += ", topic: \"" + topic + "\"";
            items += "}\n";
        }
        const AccessRules of = rules(items);
        const Principal who =
            client(kIds[random.below(kIds.size())], random.chance(1, 2) ? "u" : "");
        const std::string filter = any_filter(random);
        const AccessKinds kind = subscribe_kind(QoS::AtMostOnce, random.chance(1, 3));
        const bool all = std::ranges::all_of(topics, [&](const std::string& topic) {
            return !mqtt::filter_matches(filter, topic) || of.decide(who, topic, kind).allowed;
        });
        INFO(round << ": " << filter << " of \"" << who.client_id << "\"\n" << items);
        CHECK(of.decide_subscription(who, filter, kind).allowed == all);
        allowed += all ? 1 : 0;
    }
    CHECK(allowed > 100);
}

TEST_CASE("a token's filters come after all rules", "[access]") {
    const AccessRules of = rules("  - {deny: publish, topic: t/closed}\n");
    const ClientRules access{{rights::allow(kAllPublish, "t/+"), rights::allow(kAllSubscribe, "t"),
                              rights::allow(kAllSubscribe, "t/+/#")}};
    Principal who = client("x", "ann");
    who.access = &access;
    CHECK(may_publish(of, who, "t/open"));
    CHECK_FALSE(may_publish(of, who, "t/closed"));
    CHECK_FALSE(may_publish(of, who, "t/a/b"));
    CHECK(may_subscribe(of, who, "t/#"));
    CHECK_FALSE(may_subscribe(of, who, "#"));
    CHECK(may_publish(AccessRules(), who, "t/closed"));
}

TEST_CASE("a right to messages alone allows no subscription, also behind a file of mosquitto",
          "[access]") {
    const AccessRules split = rules(
        "  - {allow: subscribe, topic: a/#, applies_to: filter}\n  - {allow: subscribe, "
        "applies_to: messages}\n");
    const AccessRules file({}, AccessRules::Subscribing::Any);
    const AccessRules both = AccessRules::joined(std::array{&file, &split});
    CHECK(may_subscribe(both, client("x", "ann"), "a/+"));
    CHECK_FALSE(may_subscribe(both, client("x", "ann"), "#"));
}

TEST_CASE("a verdict is remembered for its client, topic and kind until rules change", "[access]") {
    VerdictCache cache;
    int asked = 0;
    const auto ask = [&](uint64_t who, AccessKinds kinds, std::string_view topic, bool verdict) {
        return cache.ask(who, kinds, topic, [&] {
            ++asked;
            return verdict;
        });
    };
    CHECK(ask(1, kPublish, "a", true));
    CHECK(ask(1, kPublish, "a", false));
    CHECK(asked == 1);
    CHECK_FALSE(ask(2, kPublish, "a", false));
    CHECK_FALSE(ask(1, kSubscribe, "a", false));
    CHECK_FALSE(ask(1, kPublish, "b", false));
    CHECK(asked == 4);
    cache.forget();
    CHECK_FALSE(ask(1, kPublish, "a", false));
    CHECK(ask(1, kPublish, std::string(300, 'x'), true));
    CHECK_FALSE(ask(1, kPublish, std::string(300, 'x'), false));
}

TEST_CASE("busy clients do not make each other's verdicts forgotten", "[access]") {
    VerdictCache cache;
    int asked = 0;
    const auto decide = [&] {
        ++asked;
        return true;
    };
    for (int round = 0; round < 3; ++round) {
        for (uint64_t who = 0; who < 100; ++who)
            CHECK(cache.ask(who, kPublish, "devices/up", decide));
    }
    CHECK(asked == 100);
}

TEST_CASE("who may not read a shared group's messages does not join it", "[access]") {
    const auto parsed = parse_access_rules({"topic read news\n", "acl", {}});
    REQUIRE(parsed.ok());
    const Principal who;
    const auto qos = mqtt::QoS::AtLeastOnce;
    CHECK(parsed->decide_subscription(who, "jobs/#", subscribe_kind(qos, false)).allowed);
    CHECK_FALSE(parsed->decide_subscription(who, "jobs/#", subscribe_kind(qos, true)).allowed);
    CHECK(parsed->decide_subscription(who, "news", subscribe_kind(qos, true)).allowed);
}

}  // namespace quorate::broker::test
