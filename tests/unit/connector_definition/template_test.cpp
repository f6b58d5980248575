#include "broker/connector/template/template.h"

#include "proto/base/json_string.h"
#include "proto/mqtt/properties.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using namespace std::string_literals;
using ValueKind = Value::Kind;

Message reading_of(std::string payload = R"({"t": 21.5, "tags": ["a", "b"]})") {
    Message message;
    message.number = 7;
    message.content.topic = "plant/press/state";
    message.content.payload = std::move(payload);
    message.content.qos = mqtt::QoS::AtLeastOnce;
    mqtt::PropertyWriter properties(message.content.forward);
    properties.text(mqtt::PropertyId::ContentType, "unit");
    properties.user("unit", "C");
    properties.user("unit", "F");
    message.received_us = 1'700'000'000'000'250;
    message.client_id = "plc";
    message.user = "ann";
    return message;
}

Result<Value> evaluated(std::string_view text, const Message& message) {
    const Result<Template> parsed = Template::parse(text);
    REQUIRE(parsed.ok());
    Fields fields(message, "s");
    return parsed->evaluate(fields);
}

void check_value(std::string_view text, const Message& message, ValueKind kind,
                 const std::string& expected) {
    INFO(text);
    const Result<Value> value = evaluated(text, message);
    REQUIRE(value.ok());
    CHECK(value->kind == kind);
    CHECK(value->text == expected);
}

TEST_CASE("A template that builds JSON escapes text, and any other keeps its bytes") {
    const Message message =
        reading_of(R"({"n": "\",\"x\":1", "s": "7", "o": {"a":1}, "d": "1.2.2023"})");
    for (const auto& [text, expected] : std::vector<std::pair<std::string, std::string>>{
             {R"({"a": "${json:/n}", "b": ${json:/n}, "c": ${json:/none}})",
              R"({"a": "\",\"x\":1", "b": "\",\"x\":1", "c": null})"},
             {"[${json:/s}, ${json:/o}, ${topic[2]}]", R"([7, {"a":1}, "press"])"},
             {R"({"all": ${payload}})", R"({"all": )" + message.content.payload + "}"},
             {R"({"${json:/n}": ${json:/s}000})", R"({"\",\"x\":1": 7000})"},
             {"{}\n[\"${json:/n}\"]\n",
              "{}\n"
              R"(["\",\"x\":1"])"
              "\n"},
             {"[${topic[2]}]", "[press]"},
             {std::string("${topic[2]}\0,", 13), std::string("press\0,", 7)},
             {"[${topic[2]}]\n${json:/d}", "[press]\n1.2.2023"},
             {R"({"a": "${json:/n}",})", R"({"a": "\",\"x\":1",})"},
             {R"([${qos}] says "${json:/n}")", R"([1] says "","x":1")"},
             {"${time(json:/d, %d.%m.%Y)} ${received_ms}",
              "2023-02-01T00:00:00.000000 1700000000000"}})
        check_value(text, message, ValueKind::Text, expected);
    CHECK_FALSE(evaluated(R"({"a": ${json:/n}000})", message).ok());
    CHECK_FALSE(evaluated("${time(json:/d)}", message).ok());
    check_value(R"({"a": [${payload}], "b": ${payload}})", reading_of("1,2"), ValueKind::Text,
                R"({"a": [1,2], "b": "1,2"})");
    check_value("[ ${payload} ]", reading_of("1,2"), ValueKind::Text, "[ 1,2 ]");
    const std::string deepest = std::string(64, '[') + std::string(64, ']');
    check_value(R"({"a":${payload}})", reading_of(deepest), ValueKind::Text,
                R"({"a":)" + deepest + "}");
    CHECK(Template::parse(R"({"a": 1, ${payload}})")->is_broken_json());
}

TEST_CASE("typed() keeps a string a string, and boolean() reads a device's word") {
    const Message message = reading_of(R"({"id": "4091E5", "n": 1.10, "o": [1], "on": "ON"})");
    check_value("[${json:/id}, ${typed(json:/id)}, ${typed(json:/n)}, ${typed(json:/o)}]", message,
                ValueKind::Text, R"([4091E5, "4091E5", 1.10, [1]])");
    check_value("[${typed(json:/no)}, ${boolean(json:/no)}, ${boolean(json:/on)}]", message,
                ValueKind::Text, "[null, null, true]");
    CHECK_FALSE(evaluated("${boolean(json:/id)}", message).ok());
    CHECK_FALSE(Template::parse("${typed(payload, comma)}").ok());
}

TEST_CASE("A template names the placeholder whose text can become a number") {
    CHECK(Template::parse(R"({"a": "${user}", "b":${json:/b}})")->retyped_placeholder() ==
          "json:/b");
    CHECK(Template::parse("[1, ${topic[2]} ]")->retyped_placeholder() == "topic[2]");
    for (const char* text :
         {"${json:/a}", "a, ${json:/a}", R"({"a": "x ${json:/a} y"})", R"({"a": ${json:/a}000})",
          "[${typed(json:/a)}, ${number(user)}, ${payload}, ${json:}, ${qos}]"})
        CHECK(Template::parse(text)->retyped_placeholder().empty());
}

TEST_CASE("No value adds a member, an element or a line to the JSON of a template") {
    check_value("[${json:/a}]", reading_of(R"({"a": "1,{\"unlock\":true}"})"), ValueKind::Text,
                R"(["1,{\"unlock\":true}"])");
    check_value("{}\n{\"d\":${payload}}\n", reading_of("[\n{}\n]"), ValueKind::Text,
                "{}\n{\"d\":[ {} ]}\n");
    CHECK(Template::parse("{${json:/k}: 1}")->is_broken_json());
}

TEST_CASE("A template that builds JSON does not disguise an unreadable payload") {
    for (const char* payload : {"", R"({"f":212)", "21.5\xB0"})
        CHECK_FALSE(evaluated(R"({"d": ${payload}})", reading_of(payload)).ok());
    CHECK_FALSE(evaluated(R"({"ms": ${payload}000})", reading_of("1700000000.5")).ok());
}

TEST_CASE("A single placeholder keeps the kind of its value") {
    const Message message = reading_of();
    check_value("${topic}", message, ValueKind::Text, "plant/press/state");
    check_value("${topic[1]}", message, ValueKind::Text, "plant");
    check_value("${topic[2]}", message, ValueKind::Text, "press");
    check_value("${payload}", message, ValueKind::Text, message.content.payload);
    check_value("${json:/t}", message, ValueKind::Real, "21.5");
    check_value("${json:/tags/0}", message, ValueKind::Text, "a");
    check_value("${json:}", message, ValueKind::Json, R"({"t":21.5,"tags":["a","b"]})");
    check_value("${client_id}", message, ValueKind::Text, "plc");
    check_value("${user}", message, ValueKind::Text, "ann");
    check_value("${received_at}", message, ValueKind::Time, "2023-11-14T22:13:20.000250Z");
    check_value("${qos}", message, ValueKind::Integer, "1");
    check_value("${retain}", message, ValueKind::Boolean, "false");
    check_value("${id}", message, ValueKind::Text, "s-7");
    check_value("${property:unit}", message, ValueKind::Text, "C");
}

TEST_CASE("What a message lacks is null") {
    Message message = reading_of();
    message.number = 0;
    message.client_id.clear();
    message.user.clear();
    for (const char* text :
         {"${topic[4]}", "${json:/u}", "${json:/t/x}", "${json:/t/0}", "${json:/tags/2}",
          "${json:/tags/01}", "${json:/tags/-}", "${json:/tags/}", "${property:Unit}", "${id}",
          "${user}", "${client_id}"}) {
        check_value(text, message, ValueKind::Null, "");
    }
    message.content.topic = "a//b";
    check_value("${topic[2]}", message, ValueKind::Text, "");
}

TEST_CASE("Any other template is text, or bytes") {
    check_value("${topic[2]}=${json:/t}${json:/u}", reading_of(), ValueKind::Text, "press=21.5");
    check_value("$SYS $$ $${topic} }$", reading_of(), ValueKind::Text, "$SYS $ ${topic} }$");
    check_value("", reading_of(), ValueKind::Text, "");
    check_value("${payload}", reading_of("a\0b"s), ValueKind::Text, "a\0b"s);
    check_value("${payload}", reading_of("\xFF"), ValueKind::Bytes, "\xFF");
    check_value("<${payload}>", reading_of("\xFF"), ValueKind::Bytes, "<\xFF>");
    check_value("<${payload}>", reading_of("${topic}"), ValueKind::Text, "<${topic}>");
}

TEST_CASE("Numbers keep their digits, also inside arrays") {
    for (const std::string digits : {"9007199254740993", "-9223372036854775808",
                                     "18446744073709551615", "123456789012345678901234567890"}) {
        check_value("${json:/0}", reading_of("[" + digits + "]"), ValueKind::Integer, digits);
        check_value("${json:}", reading_of("[ " + digits + " ]"), ValueKind::Json,
                    "[" + digits + "]");
    }
    check_value("${json:}", reading_of("1.10"), ValueKind::Real, "1.10");
    check_value("${json:}", reading_of("1E3"), ValueKind::Real, "1E3");
}

TEST_CASE("Pointers follow RFC 6901") {
    const Message message =
        reading_of(R"({"a/b": 1, "m~n": 2, "": 3, "~1": 4, "0": [{}, [], {"x": null}, true],)"
                   R"( "twice": 5, "twice": 6, "s": "\"\u0000\u00e9"})");
    check_value("${json:/a~1b}", message, ValueKind::Integer, "1");
    check_value("${json:/m~0n}", message, ValueKind::Integer, "2");
    check_value("${json:/}", message, ValueKind::Integer, "3");
    check_value("${json:/~01}", message, ValueKind::Integer, "4");
    check_value("${json:/0}", message, ValueKind::Json, R"([{},[],{"x":null},true])");
    check_value("${json:/0/3}", message, ValueKind::Boolean, "true");
    check_value("${json:/0/2/x}", message, ValueKind::Null, "");
    check_value("${json:/x}", message, ValueKind::Null, "");
    check_value("${json:/twice}", message, ValueKind::Integer, "6");
    check_value("${json:/s}", message, ValueKind::Text, "\"\0\xC3\xA9"s);
}

TEST_CASE("A payload that is not JSON fails only the templates that read it as JSON") {
    const auto nested = [](std::size_t depth) {
        return std::string(depth, '[') + std::string(depth, ']');
    };
    for (const std::string& payload :
         {""s, "{"s, "{} x"s, "{}\0x"s, "\"\xFF\""s, "1e999"s, nested(65), nested(100'000)}) {
        CHECK_FALSE(evaluated("${json:/t}", reading_of(payload)).ok());
        CHECK_FALSE(evaluated("t=${json:/t}", reading_of(payload)).ok());
        CHECK(evaluated("${payload}", reading_of(payload)).ok());
    }
    check_value("${json:}", reading_of(nested(64)), ValueKind::Json, nested(64));
    CHECK(evaluated("${json:}", reading_of(nested(65))).error().message ==
          "the payload is not JSON of at most 64 nested levels");
}

TEST_CASE("Times have a fixed width") {
    Message message = reading_of();
    message.received_us = 0;
    check_value("${received_at}", message, ValueKind::Time, "1970-01-01T00:00:00.000000Z");
    message.received_us = 1'709'251'199'999'999;
    check_value("${received_at}", message, ValueKind::Time, "2024-02-29T23:59:59.999999Z");
    message.received_us = ~uint64_t{0};
    check_value("${received_at}", message, ValueKind::Time, "9999-12-31T23:59:59.999999Z");
}

TEST_CASE("Expanding escapes the values and not the literal parts") {
    const Message message = reading_of("\"\\\n\x01\xC3\xA9");
    Fields fields(message, "s");
    std::string out = "[";
    const auto escape = [](std::string& to, const Value& value) {
        append_json_string(to, value.text);
    };
    REQUIRE(Template::parse(R"({"p":${payload}})")->expand(fields, out, escape).ok());
    CHECK(out == "[{\"p\":\"\\\"\\\\\\n\\u0001\xC3\xA9\"}");
}

TEST_CASE("A part of a document is written with short escapes for line ends and tabs only") {
    const Message message = reading_of(R"({"a":{"\u000A":"\r\t\b\u001F\u007f"}})");
    Fields fields(message, "s");
    CHECK(Template::parse("${json:/a}")->evaluate(fields)->text ==
          "{\"\\n\":\"\\r\\t\\u0008\\u001f\x7f\"}");
}

TEST_CASE("A template says what it needs") {
    CHECK(Template::parse("")->empty());
    CHECK(Template::parse("a$$b")->constant());
    CHECK_FALSE(Template::parse("a${qos}")->constant());
    CHECK_FALSE(Template::parse("${topic}${payload}${id}")->needs_origin());
    for (const char* text : {"a${client_id}", "${user}", "${received_at}"})
        CHECK(Template::parse(text)->needs_origin());
}

TEST_CASE("The rest of a topic begins at a level, and is null behind the last") {
    const Message message = reading_of();
    check_value("${topic[1..]}", message, ValueKind::Text, "plant/press/state");
    check_value("${topic[2..]}", message, ValueKind::Text, "press/state");
    check_value("${topic[4..]}", message, ValueKind::Null, "");
    for (const char* text : {"${topic[..]}", "${topic[0..]}", "${topic[1..2]}", "${topic[1...]}"})
        CHECK_FALSE(Template::parse(text).ok());
}

TEST_CASE("A topic template has a filter that matches all its results, or is refused") {
    const std::vector<std::pair<std::string, std::string>> cases{
        {"a//b/", "a//b/"},
        {"a/x${user}y${qos}/z", "a/+/z"},
        {"${json:/a}/${id}", "+/+"},
        {"a/${user}-${topic[2..]}", "a/#"},
        {"${topic}", "#"},
        {"a/$${topic}", "a/${topic}"},
        {"${topic}/a", "${topic}: "},
        {"", "a topic cannot be empty"},
        {"a/+", "a topic cannot"},
        {"$SYS/${user}", "the topic cannot"}};
    for (const auto& [text, expected] : cases) {
        const Result<std::string> filter = Template::parse(text)->topic_filter();
        CHECK((filter.ok() ? *filter : filter.error().message.substr(0, expected.size())) ==
              expected);
    }
    CHECK(Template::parse("a/${topic[1]}/b${user}/c")->covering_filter() == "a/+/#");
}

TEST_CASE("No value steers a topic out of its level or below $") {
    const auto topic_of = [](const char* text, const char* payload, const char* topic = "a/b") {
        Message message = reading_of(payload);
        message.content.topic = topic;
        Fields fields(message, "s");
        const Result<std::string> made = Template::parse(text)->expand_topic(fields);
        return made.ok() ? *made : made.error().message.substr(0, made.error().message.find(' '));
    };
    CHECK(topic_of("n/x${json:}", "1.5") == "n/x1.5");
    CHECK(topic_of("n/${payload}", "$b") == "n/$b");
    for (const char* payload : {"", "../set", "+", "a#", "a\n", "\xFF"})
        CHECK(topic_of("n/x${payload}", payload) == "${payload}:");
    CHECK(topic_of("n/${json:/a}", "{}") == "${json:/a}:");
    CHECK(topic_of("n/${json:/a}", "{") == "${json:/a}:");
    CHECK(topic_of("${payload}/x", "$SYS") == "${payload}:");
    CHECK(topic_of("${topic}", "", "$events/a") == "${topic}:");
    CHECK(topic_of("n/${topic}", "", "$events/a") == "n/$events/a");
    CHECK(topic_of("n/${topic[2..]}", "", "a//b/") == "n//b/");
    CHECK(topic_of("n/${topic[2..]}", "", "a/") == "n/");
    CHECK(topic_of("n/${topic[2..]}", "", "a") == "n");
    CHECK(topic_of("n/${topic[3..]}", "", "a") == "${topic[3..]}:");
    CHECK(topic_of("${topic[2..]}", "", "a/") == "${topic[2..]}:");
}

TEST_CASE("A wrong template is refused with its cause") {
    std::string many;
    for (int i = 0; i < 65; ++i)
        many += "${qos}";
    const std::vector<std::pair<std::string, std::string>> cases{
        {"${topic", "lacks its }"},         {"${}", "unknown placeholder"},
        {"${HOME}", "${HOME}: unknown"},    {"${\x1B}", "${?}: unknown"},
        {"${topic[0]}", "the first is 1"},  {"${topic[]}", "the first is 1"},
        {"${topic[-1]}", "the first is 1"}, {"${topic[99999999999]}", "the first is 1"},
        {"${json:t}", "a JSON pointer"},    {"${json:/a~}", "~0 for ~"},
        {"${property:}", "property:NAME"},  {many, "at most 64 placeholders"}};
    for (const auto& [text, cause] : cases) {
        const Result<Template> parsed = Template::parse(text);
        REQUIRE_FALSE(parsed.ok());
        INFO(parsed.error().message);
        CHECK(parsed.error().message.find(cause) != std::string::npos);
    }
}

}  // namespace
}  // namespace quorate::broker::connector
