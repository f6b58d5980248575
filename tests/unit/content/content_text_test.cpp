#include "broker/content/content_text.h"

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

Result<ContentRules> read(const std::string& text) {
    return parse_content_rules({text, "rules", [](const std::string& file) -> Result<std::string> {
                                    if (file == "schema")
                                        return std::string(R"({"type":"object"})");
                                    return Error{ErrorCode::Io, "no file"};
                                }});
}

std::string mistake(const std::string& rule) {
    const auto rules = read("rules:\n  - {topic: a, json: true}\n  - " + rule + "\n");
    return rules.ok() ? "" : rules.error().message;
}

std::optional<ContentFault> fault(const ContentRules& rules, std::string_view topic,
                                  std::string_view payload) {
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    return rules.fault(message);
}

}  // namespace

TEST_CASE("the first rule in the file that is not kept decides", "[content]") {
    const auto rules = read(
        "rules:\n"
        "  - {topic: \"#\", max_size: 8B, action: drop}\n"
        "  - {topic: [a/+, b], json_schema: schema, quarantine: q}\n"
        "  - {topic: a/b, forbid: x}\n");
    REQUIRE(rules.ok());
    CHECK_FALSE(fault(*rules, "c", "x").has_value());
    CHECK_FALSE(fault(*rules, "a/b", "{}").has_value());
    CHECK(fault(*rules, "a/b", "x")->rule->quarantine == "q");
    CHECK(fault(*rules, "a/b", "{\"x\":1}")->check == ContentCheck::Pattern);
    CHECK(fault(*rules, "a/b", "123456789")->rule->action == ContentAction::Drop);
    CHECK(fault(*rules, "b", "[]")->rule->line == 3);
}

TEST_CASE("what is parsed has a greatest size, and is not looked at above it", "[content]") {
    const auto rules =
        read("rules: [{topic: a, json: true}, {topic: b, json: true, max_size: 1MiB}]");
    REQUIRE(rules.ok());
    const std::string large = "\"" + std::string(kParsedBytesMax, 'x') + "\"";
    CHECK(fault(*rules, "a", large)->check == ContentCheck::Size);
    CHECK_FALSE(fault(*rules, "b", large).has_value());
}

TEST_CASE("a rule that checks nothing, or not what it seems to, is reported", "[content]") {
    for (const char* rule :
         {"{topic: 'a/*', json: true}", "{topic: a/%c, json: true}", "{topic: 'a, b', json: true}",
          "{topic: $queue/a, json: true}", "{topic: a, json: false}"}) {
        INFO(rule);
        const auto rules = read(std::string("rules:\n  - {topic: b/#, json: true}\n  - ") + rule);
        REQUIRE(rules.ok());
        REQUIRE(rules->warnings().size() == 1);
        CHECK(rules->warnings()[0].starts_with("rules:3: "));
        CHECK_FALSE(fault(*rules, "a", std::string(kParsedBytesMax + 1, 'x')).has_value());
    }
}

TEST_CASE("a mistake refuses the whole file and is told with its line", "[content]") {
    CHECK(mistake("{topic: b, text: declared}").empty());
    for (const char* rule :
         {"{json: true}", "{topic: b}", "{topic: a/#/b, json: true}",
          "{topic: $share/g/b, json: true}", "{topic: b, json: maybe}", "{topic: b, jsno: true}",
          "{topic: b, json_schema: other}", "{topic: b, json: true, action: keep}",
          "{topic: b, json: true, action: drop, quarantine: q}",
          "{topic: b, json: true, quarantine: q/#}", "{topic: b, forbid: \"(\"}",
          "{topic: b, max_size: many}", "{topic: b, protobuf: {message: a.B}}", "text"}) {
        INFO(rule);
        CHECK(mistake(rule).starts_with("rules:3: "));
    }
    for (const char* text : {"", "rules:", "rules: []", "rules: [", "other: []"}) {
        INFO(text);
        CHECK_FALSE(read(text).ok());
    }
}

}  // namespace quorate::broker
