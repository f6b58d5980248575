#include "broker/access/rules_go_auth.h"
#include "tests/unit/access/rights.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

struct GoAuthScene {
    explicit GoAuthScene(std::string_view text)
        : rules(parse_go_auth_rules({text, "acl", {}}, [](std::string_view user) {
                    return user != "stranger";
                }).value()) {
        who.username = "bob";
        who.client_id = "c1";
    }
    [[nodiscard]] bool writes(std::string_view topic) const {
        return rules.decide(who, topic, publish_kind(mqtt::QoS::AtMostOnce, false)).allowed;
    }
    [[nodiscard]] bool reads(std::string_view topic) const {
        return rules.decide(who, topic, kAllSubscribe).allowed;
    }
    [[nodiscard]] AccessVerdict subscribes(std::string_view filter, bool shared = false) const {
        return rules.decide_subscription(who, filter,
                                         subscribe_kind(mqtt::QoS::AtMostOnce, shared));
    }

    AccessRules rules;
    Principal who;
};

TEST_CASE("go-auth's general lines are for every user, but not for anonymous clients", "[access]") {
    GoAuthScene scene(
        "topic write up/%u\nuser bob\ntopic own\nuser stranger\ntopic other\n"
        "pattern read down/%c\n");
    CHECK((scene.writes("up/bob") && scene.writes("own") && scene.reads("down/c1")));
    CHECK_FALSE((scene.reads("up/bob") || scene.writes("other")));
    scene.who.username = "stranger";
    CHECK((scene.writes("up/stranger") && !scene.writes("other")));
    scene.who.username = {};
    CHECK_FALSE(scene.reads("down/c1"));
}

TEST_CASE("go-auth's deny comes before its allows, and yields to another back end", "[access]") {
    GoAuthScene scene("user bob\ntopic readwrite #\npattern deny a/secret\n");
    CHECK((scene.reads("$SYS/x") && !scene.reads("a/secret") && !scene.writes("a/secret")));
    CHECK((scene.subscribes("a/#").allowed && scene.subscribes("a/#").partly));
    CHECK_FALSE(scene.subscribes("a/secret").allowed);
    const ClientRules full{{rights::allow(kAllSubscribe, "#")}};
    scene.who.access = &full;
    CHECK((scene.reads("a/secret") && scene.subscribes("a/secret").allowed));
}

TEST_CASE("go-auth's subscribe allows a subscription and none of its messages", "[access]") {
    const GoAuthScene scene("topic subscribe a/#\ntopic read a/b\ntopic read $share/g/a/b\n");
    CHECK((scene.subscribes("a/#").allowed && scene.subscribes("a/#").partly));
    CHECK((scene.reads("a/b") && !scene.reads("a/c") && !scene.subscribes("#").allowed));
    CHECK((scene.subscribes("a/b", true).allowed && !scene.subscribes("a/#", true).allowed));
}

TEST_CASE("no rule allows more than an exclusive list does", "[access]") {
    GoAuthScene scene("topic #\n");
    const ClientRules listed{{rights::allow(kAllPublish, "a"), rights::allow(kAllSubscribe, "b/#")},
                             true};
    scene.who.access = &listed;
    CHECK((scene.writes("a") && scene.subscribes("b/+").allowed));
    CHECK_FALSE((scene.writes("b") || scene.reads("a") || scene.subscribes("#").allowed));
}

}  // namespace
}  // namespace quorate::broker
