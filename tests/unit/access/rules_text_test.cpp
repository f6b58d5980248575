#include "broker/access/rules_text.h"

#include <deque>

#include "broker/access/rule_warnings.h"
#include "tests/unit/access/rights.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

std::string refusal(const std::string& text) {
    const auto parsed = parse_access_rules({text, "acl", {}});
    REQUIRE_FALSE(parsed.ok());
    return parsed.error().message;
}

AccessRules accepted(const std::string& text) {
    auto parsed = parse_access_rules({text, "acl", {}});
    INFO((parsed ? std::string() : parsed.error().message));
    REQUIRE(parsed.ok());
    return std::move(parsed).value();
}

std::string only_warning(const std::string& text) {
    const std::vector<std::string> all = accepted(text).warnings();
    INFO(text);
    REQUIRE(all.size() == 1);
    return all.front();
}

std::string utf16(std::string_view ascii) {
    std::string out = "\xFF\xFE";
    for (const char c : ascii)
        out += {c, '\0'};
    return out;
}

std::string stored(const std::string& text) {
    const auto list = storable_rules({text, "plant", {}});
    return list ? list->text : list.error().message;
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

TEST_CASE("a file without a rule is never read as everything is allowed", "[access]") {
    for (const char* text : {"{}", "rules:\n", "rules: []\n", "[]", "rules: {}\n",
                             "rules: [{allow: all}]\nmore: 1\n"}) {
        INFO(text);
        CHECK(refusal(text).starts_with("acl:"));
    }
    for (const char* text : {"", "\n", "# nothing\n", "\xEF\xBB\xBF--- # x\r\n", "user ann\n"}) {
        INFO(text);
        CHECK_FALSE(allowed(accepted(text), "ann", "x", "a", kAllPublish));
        CHECK(only_warning(text).starts_with("acl:1: the file has no rules"));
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
    CHECK(refused_rule("{allow: all, user: a, user: b}").starts_with("acl:3: rules.user: set"));
    CHECK_THAT(refused_rule("{allow: all, topic: a#}"), StartsWith("acl:3: topic: expected"));
    CHECK_THAT(refused_rule("{allow: all, topic: \"a/${id}\"}"), StartsWith("acl:3: topic: ex"));
    CHECK_THAT(refused_rule("{allow: all, topic: $share/g/a}"), StartsWith("acl:3: topic: ex"));
    CHECK_THAT(refused_rule("{allow: all, address: 10.0.0.1/8}"), StartsWith("acl:3: address"));
    CHECK_THAT(refused_rule("{allow: all, address: host}"), StartsWith("acl:3: address"));
    CHECK_THAT(refused_rule("{allow: all, listener: x}"), StartsWith("acl:3: listener"));
    CHECK_THAT(refused_rule("{allow: all, qos: 3}"), StartsWith("acl:3: qos"));
    CHECK_THAT(refused_rule("{allow: subscribe, retain: true}"), StartsWith("acl:3: retain"));
    CHECK_THAT(refused_rule("{allow: publish, shared: true}"), StartsWith("acl:3: shared"));
    CHECK_THAT(refused_rule("{allow: publish, anonymous: 2}"), StartsWith("acl:3: anonymous"));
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
    CHECK(refusal("topic read a#\n").starts_with("acl:1: expected a topic filter"));
    CHECK(refusal("topic read # all\n").starts_with("acl:1: expected a topic filter"));
    CHECK(refusal("topic raed # # all\n").starts_with("acl:1: expected read, write"));
    CHECK(refusal("topic a\nuser\u00A0b\n").find("no-break") != std::string::npos);
    for (const char* line : {"topic deny a/ #", "pattern deny a/%c\t#", "topic a/b #"})
        CHECK(refusal(line).starts_with("acl:1: expected /# or a comment"));
    CHECK(refusal("topic \"deny\" a/#\n").starts_with("acl:1: expected read, write"));
    CHECK(accepted("topic \"a b\" # why\ntopic read a/# #why\n").size() == 2);
    CHECK(refusal("topic\n") == "acl:1: expected a topic");
    CHECK(refusal("# x\nusr ann\ntopic a\n") == "acl:2: expected user, topic or pattern");
}

TEST_CASE("a file is the same however it is typed and saved", "[access]") {
    for (const std::string& text : std::vector<std::string>{
             "user\tann\ntopic\twrite\ta/b\t\n", "  # x\n  User ann\n  Topic WRITE a/b # why\n",
             "\xEF\xBB\xBFuser ann\r\ntopic a/b # why\r\n", "user ann\rtopic a/b\r",
             "user \"ann\"\ntopic write \"a/b\"\n", "user ann # who\ntopic a/b\n",
             utf16("user ann\r\ntopic a/b\r\n"),
             utf16("rules:\r\n- {allow: Publish, user: ann, topic: a/b}\r\n")}) {
        INFO(text);
        const AccessRules of = accepted(text);
        CHECK(allowed(of, "ann", "x", "a/b", kAllPublish));
        CHECK_FALSE(allowed(of, "ann", "x", "a/c", kAllPublish));
        CHECK_FALSE(allowed(of, "bob", "x", "a/b", kAllPublish));
    }
}

TEST_CASE("a name with a slash fills several levels in patterns of mosquitto only", "[access]") {
    const AccessRules of =
        accepted("pattern write home/%u/#\npattern write d/x%c/+\npattern deny d/x%c/no\n");
    CHECK(allowed(of, "ann", "p/1", "home/ann/a", kAllPublish));
    CHECK(allowed(of, "a//n/", "p", "home/a//n//a", kAllPublish));
    CHECK(allowed(of, "", "p/1", "d/xp/1/up", kAllPublish));
    for (const char* topic : {"d/xp/1/no", "d/xp/up", "d/xp", "d/xp/12/up", "d/xq/1/up", "d/xp/1"})
        CHECK_FALSE(allowed(of, "", "p/1", topic, kAllPublish));
    CHECK_FALSE(allowed(of, "ann", "p/+", "home/ann/a", kAllPublish));
    CHECK_FALSE(allowed(accepted("rules: [{allow: all, topic: \"d/${clientid}\"}]"), "", "p/1",
                        "d/p/1", kAllPublish));
}

TEST_CASE("a rule that never matches is told with its line and a remedy", "[access]") {
    using Catch::Matchers::StartsWith;
    const auto containing = [](const std::string& part) {
        return Catch::Matchers::Predicate<std::string>(
            [part](const std::string& text) { return text.find(part) != std::string::npos; },
            "contains " + part);
    };
    for (const auto& [rule, hint] : std::vector<std::pair<std::string, std::string>>{
             {"{deny: all, topic: d/%c/x}", "${clientid}"},
             {"{deny: all, topic: \"d/{clientid}\"}", "${clientid}"},
             {"{deny: all, topic: d/*}", "use + or #"},
             {"{deny: all, topic: $queue/a}", "without that prefix"},
             {"{deny: all, user: guest*}", "* is no wildcard"},
             {"{deny: all, user: \"\\e*\"}", "\"\\x1b*\""},
             {"{deny: all, client_id: \"${username}\"}", "only in topics"},
             {"{deny: all, group: \"bob, eve\"}", "[a, b]"},
             {"{deny: all, user: bob, anonymous: true}", "never matches"},
             {"{deny: all, topic: \"u/${username}\", anonymous: true}", "never matches"},
             {"{deny: publish, topic: \"a/${clientid}/x\", user: bob}", "line 2 allows"}}) {
        const std::string told = only_warning("rules:\n- {allow: all, topic: a/#}\n- " + rule);
        CHECK_THAT(told, StartsWith("acl:3: ") && containing(hint));
    }
    for (const auto& [line, hint] : std::vector<std::pair<std::string, std::string>>{
             {"topic deny d/%c", "only in pattern lines"},
             {"pattern deny d/${clientid}", "%c or %u"},
             {"topic read $share/g/a", "without that prefix"},
             {"topic deny", "allows the topic named"},
             {"user bob, eve", "a user line for each"},
             {"user bob #x", "lines of their own"}}) {
        CHECK_THAT(only_warning("topic a\n" + line), StartsWith("acl:2: ") && containing(hint));
    }
    CHECK(accepted("rules:\n- {allow: all, user: \"CN=a,O=b\"}\n- {allow: all, topic: a/+}\n"
                   "- {allow: publish}\n- {deny: all, topic: a/#}\n- {deny: all}\n")
              .warnings()
              .empty());
}

TEST_CASE("a rule is dead when earlier ones decide the opposite for all of it", "[access]") {
    for (const char* rules :
         {"{deny: all}, {allow: publish, topic: $a/b, group: g}",
          "{deny: publish, topic: '#'}, {deny: subscribe, topic: +/b/#}, {allow: all, topic: a/b}",
          "{allow: all, topic: [a, a/+/#], user: [u, v]}, {deny: all, topic: a/#, user: v}",
          "{deny: all, topic: +/#, group: g}, {allow: all, topic: '#', group: g, client_id: c}"})
        CHECK(accepted(std::string("rules: [") + rules + "]").warnings().size() == 1);
    for (const char* rules :
         {"{deny: all, topic: '#'}, {allow: all, topic: $a/b}", "{deny: publish}, {allow: all}",
          "{deny: all}, {deny: all}", "{deny: all, user: u}, {allow: all, user: [u, v]}",
          "{deny: all, topic: a/+}, {allow: all, topic: [a/b, c]}"})
        CHECK(accepted(std::string("rules: [") + rules + "]").warnings().size() == 0);
}

TEST_CASE("the search reaches the end of many rules, or says that it did not", "[access]") {
    const auto search = [](int count, bool by_topic) {
        std::deque<AccessRule> rules;
        std::vector<const AccessRule*> all;
        for (int i = 0; i <= count; ++i) {
            const int name = i % count;
            rules.push_back(rights::allow(kAllPublish, "+/" + std::to_string(by_topic ? name : 0)));
            rules.back().allow = i % 2 == 0 && i < count;
            rules.back().listeners = {std::to_string(name)};
            all.push_back(&rules.back());
        }
        const std::vector<DeadRule> dead = find_dead_rules(all);
        REQUIRE(dead.size() == 1);
        return dead.front().cause == all.front();
    };
    CHECK(search(20'000, true));
    CHECK_FALSE(search(2000, false));
}

TEST_CASE("the cluster stores a list as one document in UTF-8, without merge keys", "[access]") {
    const std::string plain = "# mine\nrules: [{allow: All, retain: yes}]\n";
    CHECK(stored(plain) == plain);
    CHECK(stored("user ann\ntopic a\n").find("mosquitto ACL file") != std::string::npos);
    CHECK(stored(utf16(plain)) == plain);
    const std::string merged = stored("rules: [&a {allow: all, topic: a}, {<<: *a, topic: b}]");
    CHECK(merged.find("<<") == std::string::npos);
    CHECK(parse_yaml_rules({merged, "plant", {}, true}).value().size() == 2);
    const std::string two = "rules: [{allow: all, topic: a}]\n---\nrules: [{allow: all}]\n";
    CHECK(stored(two).starts_with("plant:2: "));
    const auto of_a_release = parse_yaml_rules({two, "plant", {}, true});
    REQUIRE(of_a_release.ok());
    CHECK(of_a_release->size() == 1);
}

TEST_CASE("a client of another node is judged by the listener most like its own", "[access]") {
    const auto only = [](const std::string& topic) {
        return std::make_shared<const AccessRules>(accepted("topic " + topic));
    };
    const AccessRules all({{"tcp://127.0.0.1:1883", nullptr},
                           {"tcp://10.0.0.1:1883", only("lan")},
                           {"tcp://10.0.0.1:1884", only("guest")},
                           {"tls://10.0.0.1:8883", only("tls")}},
                          only("common"));
    using Tie = AccessRules::Tie;
    const auto topics = [&all](std::string_view listener, Tie tie = Tie::AllAllow) {
        Principal who;
        who.listener = listener;
        std::string out;
        for (const std::string topic : {"lan", "guest", "tls", "common"})
            out += all.decide(who, topic, kAllPublish, tie).allowed ? topic + " " : "";
        return out;
    };
    CHECK(topics("tcp://127.0.0.1:1883") == "lan guest tls common ");
    CHECK(topics("tcp://10.0.0.2:1883") == "lan ");
    CHECK(topics("tcp://10.0.0.2:1884") == "guest ");
    CHECK(topics("tcp://10.0.0.2:2000").empty());
    CHECK(topics("tcp://10.0.0.2:2000", Tie::AnyAllows) == "lan guest ");
    CHECK(topics("tls://10.0.0.2:2000") == "tls ");
    CHECK(topics("ws://10.0.0.2:80/mqtt") == "common ");
    const ClientRules token{{rights::allow(kAllPublish, "tls")}};
    Principal bearer;
    bearer.listener = "tcp://127.0.0.1:1883";
    bearer.access = &token;
    CHECK(all.decide(bearer, "tls", kAllPublish).allowed);
    CHECK_FALSE(all.decide(bearer, "lan", kAllPublish).allowed);
}

TEST_CASE("a listener without an ACL does not stand in for one that has one", "[access]") {
    const auto own = std::make_shared<const AccessRules>(accepted("topic a"));
    const auto unrestricted = [&own](const char* open, const char* guarded, const char* used) {
        const AccessRules all({{open, nullptr}, {guarded, own}}, nullptr);
        Principal who;
        who.listener = used;
        CHECK(all.decide(who, "a", kAllPublish).allowed);
        return all.decide(who, "b", kAllPublish).allowed;
    };
    CHECK_FALSE(unrestricted("tcp://127.0.0.1:1883", "tcp://0.0.0.0:1884", "tcp://0.0.0.0:1883"));
    CHECK_FALSE(unrestricted("tcp://127.0.0.1:0", "tcp://127.0.0.1:0", "tcp://127.0.0.1:0"));
    CHECK_FALSE(unrestricted("tcp://a:1", "tls://a:2", "ws://b:3/mqtt"));
    CHECK_FALSE(unrestricted("tcp://10.0.0.1:1", "tcp://10.0.1.1:1", "tcp://10.0.1.2:1"));
    CHECK(unrestricted("tcp://10.0.0.1:1", "tcp://10.0.1.1:1", "tcp://10.0.0.2:1"));
}

}  // namespace quorate::broker::test
