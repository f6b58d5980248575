#include "broker/access/rules_text.h"

#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

std::string refusal(const std::string& text) {
    const auto parsed = parse_access_rules({text, "acl", {}});
    REQUIRE_FALSE(parsed.ok());
    return parsed.error().message;
}

std::string refused_rule(const std::string& rule) {
    return refusal("rules:\n  - {allow: all}\n  - " + rule + "\n");
}

bool allowed(const AccessRules& of, std::string_view username, std::string_view client_id,
             std::string_view topic, AccessKinds kinds) {
    Principal who;
    who.username = username;
    who.client_id = client_id;
    return of.decide(who, topic, kinds).allowed;
}

}  // namespace

TEST_CASE("a file without a rule is refused, never read as everything is allowed", "[access]") {
    for (const char* text : {"", "\n", "# nothing\n", "{}", "rules:\n", "rules: []\n", "[]",
                             "rules: {}\n", "rules: [{allow: all}]\nmore: 1\n", "user ann\n"}) {
        INFO(text);
        CHECK(refusal(text).starts_with("acl:"));
    }
}

TEST_CASE("what is wrong with a rule is told with its line", "[access]") {
    using Catch::Matchers::StartsWith;
    CHECK_THAT(refused_rule("{topic: a}"), StartsWith("acl:3: expected either allow or deny"));
    CHECK_THAT(refused_rule("{allow: all, deny: all}"), StartsWith("acl:3: expected either"));
    CHECK_THAT(refused_rule("{allow: read}"), StartsWith("acl:3: allow: expected publish"));
    CHECK_THAT(refused_rule("{allow: all, usr: a}"), StartsWith("acl:3: unknown key \"usr\""));
    CHECK_THAT(refused_rule("{allow: all, user: []}"), StartsWith("acl:3: user: expected"));
    CHECK_THAT(refused_rule("{allow: all, user: \"\"}"), StartsWith("acl:3: user: expected"));
    CHECK_THAT(refused_rule("{allow: all, user: }"), StartsWith("acl:3: user: expected"));
    CHECK_THAT(refused_rule("{allow: all, user: a, user: b}"), StartsWith("acl:3: user: set"));
    CHECK_THAT(refused_rule("{allow: all, topic: a#}"), StartsWith("acl:3: topic: expected"));
    CHECK_THAT(refused_rule("{allow: all, topic: \"a/${id}\"}"), StartsWith("acl:3: topic: ex"));
    CHECK_THAT(refused_rule("{allow: all, topic: $share/g/a}"), StartsWith("acl:3: topic: ex"));
    CHECK_THAT(refused_rule("{allow: all, address: 10.0.0.1/8}"), StartsWith("acl:3: address"));
    CHECK_THAT(refused_rule("{allow: all, address: host}"), StartsWith("acl:3: address"));
    CHECK_THAT(refused_rule("{allow: all, listener: x}"), StartsWith("acl:3: listener"));
    CHECK_THAT(refused_rule("{allow: all, qos: 3}"), StartsWith("acl:3: qos"));
    CHECK_THAT(refused_rule("{allow: subscribe, retain: true}"), StartsWith("acl:3: retain"));
    CHECK_THAT(refused_rule("{allow: publish, shared: true}"), StartsWith("acl:3: shared"));
    CHECK_THAT(refused_rule("{allow: publish, anonymous: 1}"), StartsWith("acl:3: anonymous"));
    CHECK_THAT(refused_rule("{allow: publish"), StartsWith("acl:"));
}

TEST_CASE("a listener of another node is nobody's here, where lists come from elsewhere",
          "[access]") {
    const std::vector<std::string> listeners = {"tcp://a:1"};
    const std::string text = "rules: [{allow: all, listener: \"tcp://b:1\"}]";
    CHECK_FALSE(parse_yaml_rules({text, "plant", listeners}).ok());
    const auto parsed = parse_yaml_rules({text, "plant", listeners, true});
    REQUIRE(parsed.ok());
    CHECK_FALSE(allowed(*parsed, "ann", "x", "a", kAllPublish));
}

TEST_CASE("a file of mosquitto keeps its meaning", "[access]") {
    const std::string text =
        "# anybody without a name\n"
        "topic read news\n"
        "\n"
        "user ann smith\n"
        "topic readwrite a/#\n"
        "topic deny a/secret\n"
        "topic write b c\n"
        "pattern read dev/%c/#\n"
        "pattern write users/%u/up\n";
    const auto parsed = parse_access_rules({text, "acl", {}});
    REQUIRE(parsed.ok());
    const AccessRules& of = *parsed;
    CHECK(of.size() == 6);
    CHECK(allowed(of, "", "x", "news", kAllSubscribe));
    CHECK_FALSE(allowed(of, "", "x", "news", kAllPublish));
    CHECK_FALSE(allowed(of, "ann smith", "x", "news", kAllSubscribe));
    CHECK(allowed(of, "ann smith", "x", "a/b", kAllPublish));
    CHECK_FALSE(allowed(of, "ann smith", "x", "a/secret", kAllSubscribe));
    CHECK(allowed(of, "", "x", "dev/x/1", kAllSubscribe));
    CHECK_FALSE(allowed(of, "", "x", "dev/y/1", kAllSubscribe));
    CHECK_FALSE(allowed(of, "", "+", "dev/y/1", kAllSubscribe));
    CHECK(allowed(of, "bob", "x", "users/bob/up", kAllPublish));
    CHECK_FALSE(allowed(of, "", "x", "users//up", kAllPublish));
    const AccessVerdict all = of.decide_subscription({}, "#", subscribe_kind({}, false));
    CHECK(all.allowed);
    CHECK(all.partly);
}

TEST_CASE("a line that mosquitto would not read is told with its number", "[access]") {
    CHECK(refusal("topic a\nusers b\n") == "acl:2: expected user, topic or pattern");
    CHECK(refusal("topic a\nuser\n") == "acl:2: expected a user name");
    CHECK(refusal("topic a\n\ntopic rw b\n") ==
          "acl:3: expected read, write, readwrite or deny before the topic");
    CHECK(refusal("topic read a#\n") == "acl:1: expected a valid topic filter");
    CHECK(refusal("topic\n") == "acl:1: expected a topic");
}

}  // namespace quorate::broker::test
