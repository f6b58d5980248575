#include "broker/queues/queue_rules.h"

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using cluster::QueueLimits;
using cluster::QueuePolicy;

constexpr QueueLimits kDefaults{1000, 4096, QueuePolicy::Pace};

QueueRules rules_of(const std::string& text) {
    auto rules = QueueRules::parse(text, "queues.yaml", kDefaults);
    INFO((rules.ok() ? std::string() : rules.error().message));
    REQUIRE(rules.ok());
    return std::move(rules).value();
}

std::string error_of(const std::string& text) {
    const auto rules = QueueRules::parse(text, "queues.yaml", kDefaults);
    return rules.ok() ? "accepted" : rules.error().message;
}

std::optional<QueueLimits> limits_for(const QueueRules& rules, std::string_view user,
                                      std::string_view client_id,
                                      const std::vector<std::string>& groups = {}) {
    Principal who;
    who.username = user;
    who.client_id = client_id;
    who.groups = groups;
    return rules.resolve(who);
}

}  // namespace

TEST_CASE("A total belongs to the group that a rule names, else to the user or the client") {
    const QueueRules rules = rules_of(
        "rules: [{group: 'org-*', max_total_queued_bytes: 2KiB}, {client_id: '*', "
        "max_total_queued_bytes: 1MiB}]");
    const auto account = [&](std::string_view user, std::string_view id, const std::string& group) {
        return limits_for(rules, user, id, {group}).value_or(kDefaults).account;
    };
    CHECK(account("ann", "1", "org-a") == account("bob", "2", "org-a"));
    CHECK(account("ann", "1", "org-a") != account("bob", "2", "org-b"));
    CHECK(account("ann", "1", "x") == account("ann", "2", "x"));
    CHECK(account("ann", "1", "x") != account("", "ann", "x"));
    CHECK(account("", "1", "x") != account("", "2", "x"));
    CHECK(limits_for(rules, "ann", "1", {"org-a"}).value_or(kDefaults).bytes_max == 2048);
    for (const std::string key : {"publish_rate", "publish_bytes", "history_readers"})
        CHECK(error_of("rules: [{user: a, " + key + ": -1}]").find(key + ": expected") !=
              std::string::npos);
}

TEST_CASE("The first matching queue rule decides, and the options fill in the rest", "[G11]") {
    const QueueRules rules = rules_of(
        "rules:\n"
        "  - {user: archiver, max_queued_bytes: 50GiB, max_queued_messages: 10000000,\n"
        "     queue_full: reject}\n"
        "  - {group: guests, client_id: \"dash-*\", queue_full: drop_oldest}\n"
        "  - {client_id: [\"dash-*\", panel], max_queued_messages: 5}\n");
    const QueueLimits archive{10'000'000, 50ULL << 30U, QueuePolicy::Reject};
    const QueueLimits guest{1000, 4096, QueuePolicy::DropOldest};
    const QueueLimits small{5, 4096, QueuePolicy::Pace};
    CHECK(limits_for(rules, "archiver", "dash-1", {"guests"}) == archive);
    CHECK(limits_for(rules, "bob", "dash-1", {"staff", "guests"}) == guest);
    CHECK(limits_for(rules, "bob", "dash-1", {"staff"}) == small);
    CHECK(limits_for(rules, "", "panel") == small);
    CHECK_FALSE(limits_for(rules, "bob", "pump", {"guests"}).has_value());
    CHECK_FALSE(limits_for(rules, "archiver2", "archiver").has_value());
}

TEST_CASE("Queue rules take the spellings of the options") {
    const QueueRules rules = rules_of(
        "rules: [{user: a, max_queued_bytes: 1.5 MB, max_queued_messages: 0x10,\n"
        "         queue_full: Drop-Oldest}]");
    CHECK(limits_for(rules, "a", "c") == QueueLimits{16, 1'500'000, QueuePolicy::DropOldest});
}

TEST_CASE("A user or group pattern never selects an anonymous client") {
    const QueueRules rules = rules_of(
        "rules: [{user: \"*\", queue_full: reject}, {group: \"*\", queue_full: drop_newest}]");
    CHECK(limits_for(rules, "anyone", "c").has_value());
    CHECK_FALSE(limits_for(rules, "", "c").has_value());
}

TEST_CASE("A star in a queue rule stands for any characters, and nothing else does") {
    struct Case {
        const char* pattern;
        const char* id;
        bool selected;
    };
    for (const Case& each : std::vector<Case>{{"*", "a/b", true},
                                              {"a*", "a", true},
                                              {"a*", "ba", false},
                                              {"*a", "ab", false},
                                              {"a*a", "a", false},
                                              {"a*a", "aa", true},
                                              {"a*b*c", "acbcbc", true},
                                              {"a*bc*c", "abc", false},
                                              {"a**b", "ab", true},
                                              {"a?", "ab", false},
                                              {"A", "a", false},
                                              {"007", "007", true}}) {
        INFO(each.pattern << " " << each.id);
        const QueueRules rules = rules_of(std::string("rules: [{client_id: \"") + each.pattern +
                                          "\", queue_full: reject}]");
        CHECK(limits_for(rules, "", each.id).has_value() == each.selected);
    }
}

TEST_CASE("A mistake refuses the queue rules and names line and cause") {
    const std::vector<std::pair<std::string, std::string>> cases = {
        {"{user: a, max_queued_messages: 0}", "max_queued_messages: expected a whole number"},
        {"{user: a, max_queued_messages: 4294967296}", "max_queued_messages: expected"},
        {"{user: a, max_queued_messages: [1]}", "max_queued_messages: expected"},
        {"{user: a, max_queued_messages: 10,000}", "unknown key \"000\""},
        {"{user: a, max_queued_bytes: 1023}", "max_queued_bytes: expected a size"},
        {"{user: a, max_queued_bytes: 1025GiB}", "max_queued_bytes: expected a size"},
        {"{user: a, max_queued_bytes: {a: b}}", "max_queued_bytes: expected a size"},
        {"{user: a, queue_full: drop}", "queue_full: expected pace, drop_oldest"},
        {"{user: a, queue_full: }", "queue_full: expected pace, drop_oldest"},
        {"{user: [], queue_full: pace}", "user: expected a string or a list"},
        {"{group: {a: b}, queue_full: pace}", "group: expected a string"},
        {"{client_id: \"\", queue_full: pace}", "client_id: expected a string"},
        {"{user: m\xFCller, queue_full: pace}", "user: expected UTF-8"},
        {"{user: a, user: b, queue_full: pace}", "rules.user: set twice"},
        {"{users: a, queue_full: pace}", "unknown key \"users\""},
        {"{queue_full: pace}", "expected user, group or client_id"},
        {"{user: a}", "expected max_queued_messages"},
        {"archiver", "expected a rule such as"},
    };
    for (const auto& [rule, expected] : cases) {
        const std::string error =
            error_of("rules:\n  - {user: z, queue_full: pace}\n  - " + rule + "\n");
        INFO(rule << " gives " << error);
        CHECK(error.starts_with("queues.yaml:3: " + expected));
    }
    CHECK(error_of("").starts_with("queues.yaml:1: the file has no rules"));
}

TEST_CASE("A syntax error in queue rules names what an editor hides") {
    CHECK(error_of("rules:\r  - user: a\r    queue_full: pace\r") == "accepted");
    CHECK(error_of("rules:\n  - user: a\n\tqueue_full: pace\n").ends_with("use spaces"));
    CHECK(error_of("rules:\n  - user: a\n    queue_full:\xC2\xA0pace\n    group: b\n")
              .ends_with("use a plain one"));
    CHECK(error_of("```yaml\nrules: []\n```\n").ends_with("Markdown fence (```)"));
}

TEST_CASE("Queue rules in a second YAML document are refused, not ignored") {
    const std::string one = "rules: [{user: a, queue_full: pace}]\n";
    CHECK(error_of(one + "---\n" + one).starts_with("queues.yaml:2: a second YAML document"));
    CHECK(error_of("---\n" + one + "---\n") == "accepted");
}

TEST_CASE("A queue rule that can never apply is reported") {
    const auto warning = [](const std::string& first, const std::string& second) {
        const QueueRules rules = rules_of("rules:\n  - {queue_full: pace, " + first +
                                          "}\n  - {queue_full: reject, " + second + "}\n");
        return rules.warnings().empty() ? "" : rules.warnings().front();
    };
    const std::string hidden = "queues.yaml:3: the rule never applies, because the rule on line 2";
    CHECK(warning("client_id: '*'", "user: a").starts_with(hidden));
    CHECK(warning("user: [a, 'b*']", "user: [a, 'bc*'], group: g").starts_with(hidden));
    CHECK(warning("user: '*'", "client_id: a").empty());
    CHECK(warning("user: 'bc*'", "user: 'b*'").empty());
    CHECK(warning("user: a, group: g", "user: a").empty());
    CHECK(warning("user: a", "user: [a, 'CN=b, O=c']").empty());
    CHECK(warning("user: a", "user: 'b, c'").starts_with("queues.yaml:3: user: a comma"));
    CHECK(warning("user: a", "client_id: '#'").starts_with("queues.yaml:3: client_id: only *"));
}

TEST_CASE("YAML aliases cannot multiply the patterns of queue rules without bound") {
    std::string text = "rules:\n  - {queue_full: pace, user: &all [a";
    for (int i = 1; i < 10'000; ++i)
        text += ",a";
    text += "]}\n";
    for (int i = 0; i < 10; ++i)
        text += "  - {queue_full: pace, user: *all}\n";
    CHECK(error_of(text).ends_with("expected at most 100000 names and patterns in the file"));
}

}  // namespace quorate::broker
