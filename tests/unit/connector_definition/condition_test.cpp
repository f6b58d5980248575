#include "broker/connector/template/condition.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

Result<bool> outcome_of(std::string_view where, std::string payload) {
    const Result<Condition> condition = Condition::parse(where);
    INFO(where);
    REQUIRE(condition.ok());
    Message message;
    message.content.topic = "plant/7/state";
    message.content.payload = std::move(payload);
    Fields fields(message, "s");
    return condition->holds(fields);
}

bool selects(std::string_view where, std::string payload) {
    const Result<bool> outcome = outcome_of(where, std::move(payload));
    REQUIRE(outcome.ok());
    return *outcome;
}

// The operators that hold for a payload and a literal.
std::string relations(const std::string& payload, const std::string& literal) {
    std::string out;
    for (const std::string sign : {"==", "!=", "<", "<=", ">", ">="}) {
        if (selects(std::string("${json:}").append(sign).append(literal), payload))
            out.append(out.empty() ? "" : " ").append(sign);
    }
    return out;
}

TEST_CASE("Numbers compare by value, and integers exactly") {
    CHECK(relations("20", "20.0") == "== <= >=");
    CHECK(relations("-0", "0") == "== <= >=");
    CHECK(relations("1e3", "999") == "!= > >=");
    CHECK(relations("9", "10") == "!= < <=");
    CHECK(relations("-10", "-9") == "!= < <=");
    CHECK(relations("-1", "1") == "!= < <=");
    CHECK(relations("9007199254740993", "9007199254740992") == "!= > >=");
    CHECK(relations("-100000000000000000001", "-100000000000000000000") == "!= < <=");
}

TEST_CASE("Texts compare byte by byte") {
    CHECK(relations(R"("a b")", R"("a\u0020b")") == "== <= >=");
    CHECK(relations(R"("a\\")", R"('a\')") == "== <= >=");
    CHECK(relations(R"("\" and ")", R"("\" and ")") == "== <= >=");
    CHECK(relations(R"("10")", R"("9")") == "!= < <=");
    CHECK(selects("${received_at} < '2020'", ""));
}

TEST_CASE("Only != holds for values of different types") {
    CHECK(relations("7", "'7'") == "!=");
    CHECK(relations(R"("n/a")", "7") == "!=");
    CHECK(relations("true", "1") == "!=");
    CHECK(relations("[7]", "7") == "!=");
    CHECK(relations("null", "7") == "!=");
}

TEST_CASE("Text that spells a number or a boolean compares as one") {
    CHECK(selects("${topic[2]} == 7", ""));
    CHECK(selects("${payload} > 20", "21.5\n"));
    CHECK(selects("${payload} > 20", "+0021.5"));
    CHECK(selects("${payload} == true", "true"));
    CHECK_FALSE(selects("${payload} == true", "false"));
    CHECK_FALSE(selects("${payload} == null", "null"));
}

TEST_CASE("What is missing counts as null in a condition") {
    for (const char* payload : {"{}", R"({"t": null})", "no JSON"}) {
        CHECK(selects("${json:/t} == null", payload));
        CHECK_FALSE(selects("${json:/t} != null", payload));
    }
    CHECK(selects("${json:/t} != null", R"({"t": ""})"));
}

TEST_CASE("A condition fails if its answer depends on something unreadable") {
    for (const char* payload :
         {"", "{\"f\":212", "{\"f\":212,\"h\":nan}", "{\"u\":\"\xB0\"}", "{\"f\":\"212 F\"}"}) {
        CAPTURE(payload);
        CHECK_FALSE(outcome_of("${json:/f} > 176", payload).ok());
        CHECK_FALSE(outcome_of("${json:/f} != 0 or ${topic[2]} == 8", payload).ok());
        CHECK_FALSE(selects("${json:/f} > 176 and ${topic[2]} == 8", payload));
        CHECK(selects("${json:/f} > 176 or ${topic[2]} == 7", payload));
        CHECK_FALSE(selects("${json:/f} > 176 and ${number(json:/f)} != null", payload));
    }
    CHECK_FALSE(selects("${payload} > 20", "unavailable"));
    CHECK(selects("${payload} != 0", "E17"));
    CHECK(selects("${number(payload, comma)} > 21", "21,5"));
    CHECK(selects("${json:/f} > 176", std::string("\xEF\xBB\xBF{\"f\":212}") + '\0'));
    CHECK(selects("${payload} == 'ON'", std::string("ON") + '\0'));
}

TEST_CASE("A condition keeps the zeros of binary data, and compares names byte by byte") {
    CHECK(selects("${payload} != ''", std::string(1, '\0')));
    CHECK_FALSE(selects(R"(${payload} == "\u0000")", ""));
    Message message;
    message.client_id = "\xEF\xBB\xBFplc1";
    message.content.topic = "21,5/status";
    Fields fields(message, "");
    CHECK_FALSE(*Condition::parse("${client_id} == 'plc1'")->holds(fields));
    CHECK_FALSE(Condition::parse("${topic[1]} > 20")->holds(fields).ok());
    CHECK_FALSE(*Condition::parse("${topic[2]} > 20")->holds(fields));
}

TEST_CASE("And binds more tightly than or") {
    const char* where = "${json:/0} == 1 or\n${json:/1} == 1 and ${json:/2} == 1 ";
    CHECK(selects(where, "[1, 0, 0]"));
    CHECK(selects(where, "[0, 1, 1]"));
    CHECK_FALSE(selects(where, "[0, 1, 0]"));
    CHECK_FALSE(selects(where, "[0, 0, 1]"));
    CHECK(selects(" ", ""));
    CHECK(Condition::parse("${qos} == 1 or ${user} == 'a'")->needs_origin());
    CHECK_FALSE(Condition::parse(where)->needs_origin());
}

TEST_CASE("A wrong condition is refused with its column") {
    std::string many = "${qos} == 1";
    for (int i = 0; i < 64; ++i)
        many += " or ${qos} == 1";
    const std::vector<std::pair<std::string, std::string>> cases{
        {"t > 20", "a placeholder such as ${topic[2]} at column 1"},
        {"(${qos} == 1)", "a placeholder"},
        {"${qos", "lacks its }"},
        {"${qos}", "> or >= at the end"},
        {"${qos} = 1", "> or >= at column 8"},
        {"${user} == ann", "a text in quotes, true, false or null at column 12"},
        {"${user} == 'ann", "a text in quotes"},
        {"${user} == ${client_id}", "a text in quotes"},
        {"${qos} == [1]", "a number"},
        {"${retain} < true", "only those have an order"},
        {"${qos} == 1 && ${qos} == 1", "`and` or `or` at column 13"},
        {"${qos} == 1 and", "at the end"},
        {many, "at most 64 comparisons"}};
    for (const auto& [text, cause] : cases) {
        const Result<Condition> parsed = Condition::parse(text);
        REQUIRE_FALSE(parsed.ok());
        INFO(parsed.error().message);
        CHECK(parsed.error().message.find(cause) != std::string::npos);
    }
}

}  // namespace
}  // namespace quorate::broker::connector
