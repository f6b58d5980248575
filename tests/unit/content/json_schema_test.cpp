#include "broker/content/json_schema.h"

#include <string>
#include <vector>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

JsonSchema schema(const std::string& text) {
    auto read = JsonSchema::parse(text);
    INFO(text << ": " << (read.ok() ? std::string() : read.error().message));
    REQUIRE(read.ok());
    return std::move(read).value();
}

struct Sample {
    const char* schema;
    std::vector<const char*> good;
    std::vector<const char*> bad;
};

}  // namespace

TEST_CASE("each keyword asks for what the specification says", "[content]") {
    const std::vector<Sample> samples = {
        {"true", {"1", "[]"}, {"nonsense", "", "[1,]", "1 2"}},
        {"false", {}, {"1", "null"}},
        {R"({"type":"integer"})", {"1", "-3", "1.0"}, {"1.5", "\"1\"", "null"}},
        {R"({"type":["string","null"]})", {"\"\"", "null"}, {"0", "{}"}},
        {R"({"enum":[1,"a",{"b":[2]}]})", {"1", "\"a\"", "{\"b\":[2]}"}, {"2", "{\"b\":[3]}"}},
        {R"({"const":0})", {"0"}, {"1", "false"}},
        {R"({"multipleOf":3})", {"9", "-9", "0", "\"x\""}, {"10", "-10", "9.5", "1e20"}},
        {R"({"multipleOf":0.1})", {"0.2", "0.3", "7"}, {"0.25"}},
        {R"({"minimum":-1,"exclusiveMaximum":2})",
         {"-1", "1.9"},
         {"-1.1", "2", "18446744073709551615"}},
        {R"({"minLength":2,"maxLength":3})",
         {"\"\u00e4\u00f6\"", "\"abc\"", "1"},
         {"\"a\"", "\"abcd\"", R"("ab\u0000cd")"}},
        {R"({"pattern":"^d-[0-9]+$"})", {"\"d-12\"", "12"}, {"\"x-12\""}},
        {R"({"minItems":1,"maxItems":2,"uniqueItems":true})",
         {"[1]", "[1,2]", "{}"},
         {"[]", "[1,2,3]", "[1,1]", "[{\"a\":1},{\"a\":1}]"}},
        {R"({"items":[{"type":"string"}],"additionalItems":{"type":"number"}})",
         {"[]", "[\"a\"]", "[\"a\",1,2]"},
         {"[1]", "[\"a\",\"b\"]"}},
        {R"({"items":[{"type":"string"}]})", {"[\"a\",true]"}, {"[true]"}},
        {R"({"contains":{"const":1}})", {"[0,1]", "[1,1]"}, {"[0]", "[]"}},
        {R"({"required":["a"],"minProperties":2,"maxProperties":3})",
         {"{\"a\":1,\"b\":1}", "[]"},
         {"{\"a\":1}", "{\"b\":1,\"c\":1}"}},
        {R"({"properties":{"a":{"type":"null"}},"patternProperties":{"^x":{"type":"number"}},
            "additionalProperties":false})",
         {"{}", "{\"a\":null,\"x1\":1}"},
         {"{\"a\":1}", "{\"x1\":null}", "{\"b\":1}"}},
        {R"({"propertyNames":{"maxLength":1}})", {"{\"a\":1}"}, {"{\"ab\":1}"}},
        {R"({"dependencies":{"a":["b"]}})", {"{}", "{\"a\":1,\"b\":1}"}, {"{\"a\":1}"}},
        {R"({"dependencies":{"a":{"required":["b"]}}})", {"{}"}, {R"({"a":1})"}},
        {R"({"uniqueItems":true})",
         {R"([1,"1",[1],[[1]],{"1":1},true,null,1.5])"},
         {"[1,1.0]", R"([{"a":1,"b":2},{"b":2,"a":1}])"}},
        {R"({"properties":{"$ref":{"const":1},"x-part":false}})",
         {R"({"$ref":1,"b":1})"},
         {R"({"$ref":2})", R"({"x-part":0})"}},
        {R"({"$defs":{"a":{"minimum":1}},"$ref":"#/$defs/a","maximum":2})", {"1"}, {"0", "3"}},
        {R"({"allOf":[{"minimum":1},{"maximum":2}]})", {"1"}, {"0", "3"}},
        {R"({"anyOf":[{"minimum":5},{"maximum":2}]})", {"1", "6"}, {"3"}},
        {R"({"oneOf":[{"minimum":1},{"maximum":2}]})", {"0", "3"}, {"1"}},
        {R"({"not":{"type":"string"}})", {"1"}, {"\"a\""}},
        {R"({"if":{"minimum":10},"then":{"multipleOf":10},"else":{"multipleOf":2}})",
         {"20", "4"},
         {"12", "3"}},
        {R"({"if":{"minimum":10},"then":false})", {"9"}, {"10"}},
        {R"({"$defs":{"node":{"type":"object","properties":{"next":{"$ref":"#/$defs/node"}},
            "required":["v"]}},"$ref":"#/$defs/node"})",
         {"{\"v\":1,\"next\":{\"v\":2}}"},
         {"{\"v\":1,\"next\":{}}", "1"}},
        {R"({"title":"x","format":"date","x-ours":1})", {"\"no date\""}, {}}};
    for (const Sample& sample : samples) {
        const JsonSchema of = schema(sample.schema);
        for (const char* text : sample.good) {
            INFO(sample.schema << " and " << text);
            CHECK(of.fault(text) == nullptr);
        }
        for (const char* text : sample.bad) {
            INFO(sample.schema << " and " << text);
            CHECK(of.fault(text) != nullptr);
        }
    }
}

TEST_CASE("a schema that is not understood as a whole is refused", "[content]") {
    for (const char* text : {"",
                             "[]",
                             "1",
                             "{\"type\":1",
                             R"({"unevaluatedProperties":false})",
                             R"({"prefixItems":[{}]})",
                             R"x({"pattern":"(?=a)"})x",
                             R"({"$ref":"other.json"})",
                             R"({"$ref":"#/$defs/none"})",
                             R"({"properties":{"a":{"minLenght":1}}})",
                             R"({"multipleOf":0})",
                             R"({"required":"a"})",
                             R"({"allOf":[]})",
                             R"({"$ref":"http://127.0.0.1/s#"})",
                             R"({"type":"text"})",
                             R"({"type":{"pattern":"a"}})",
                             R"({"not":[{}]})",
                             R"({"allOf":{}})",
                             R"({"enum":1})",
                             R"({"additionalProperties":3})"}) {
        INFO(text);
        CHECK_FALSE(JsonSchema::parse(text).ok());
    }
}

TEST_CASE("a $ref is percent-decoded, or else taken as written", "[content]") {
    for (const auto& [name, ref] :
         std::vector<std::pair<std::string, std::string>>{{"A<b>", "A%3Cb%3e"},
                                                          {"a b", "a b"},
                                                          {"100%", "100%"},
                                                          {"%41", "%41"},
                                                          {"a/b", "a~1b"}}) {
        INFO(ref);
        std::string text = R"({"definitions":{")";
        text.append(name).append(R"(":{"const":1}},"$ref":"#/definitions/)").append(ref);
        const JsonSchema one = schema(text + "\"}");
        CHECK(one.fault("1") == nullptr);
        CHECK(one.fault("2") != nullptr);
    }
}

TEST_CASE("what other validators read in another way is reported", "[content]") {
    const std::string rest = R"("definitions":{"a":true},"$ref":"#/definitions/a")";
    const std::string draft7 = R"({"$schema":"http://json-schema.org/draft-07/schema#",)" + rest;
    CHECK(schema(draft7 + R"(,"title":"t"})").warnings().empty());
    CHECK(schema("{" + rest + R"(,"maximum":2})").warnings().empty());
    const JsonSchema beside = schema(draft7 + R"(,"maximum":2})");
    CHECK(beside.warnings().size() == 1);
    CHECK(beside.fault("3") != nullptr);
    CHECK(!JsonSchema::parse(R"({"maximum":1,"maximum":2})").ok());
}

TEST_CASE("a mistake in a schema names its line or its subschema", "[content]") {
    CHECK(JsonSchema::parse(R"({"properties":{"a/b":{"anyOf":[true,{"type":"Text"}]}}})", "s")
              .error()
              .message.starts_with(R"(s: in "#/properties/a~1b/anyOf/1": )"));
    CHECK(JsonSchema::parse("\xEF\xBB\xBF{\r\n// note\r\n}", "s").error().message ==
          "s:2: invalid JSON at column 1: JSON has no comments");
}

TEST_CASE("no payload overflows the stack or holds up the loop", "[content]") {
    const JsonSchema pattern = schema(R"({"pattern":"^(a|b)*$"})");
    CHECK(pattern.fault('"' + std::string(1'000'000, 'a') + '"') == nullptr);
    const std::string deep = std::string(100'000, '[') + std::string(100'000, ']');
    CHECK(schema("true").fault(deep) != nullptr);
    CHECK(std::string(json_fault(deep)).ends_with("the limit of 64 JSON levels"));
    CHECK(json_fault("[\"[[[[\\\"[[\"]") == nullptr);
    CHECK(JsonSchema::parse(deep, "s").error().message ==
          "s: JSON is nested deeper than the limit of 64 levels");
    const JsonSchema circle = schema(R"({"$ref":"#"})");
    CHECK(circle.fault("1") != nullptr);
    const JsonSchema twice =
        schema(R"({"not":{"anyOf":[{"items":{"$ref":"#"}},{"items":{"$ref":"#"}},{"not":true}]}})");
    std::string nested = "1";
    for (int depth = 0; depth < 60; ++depth)
        nested = "[" + nested + "]";
    CHECK(twice.fault(nested) != nullptr);  // 2^60 ways
}

TEST_CASE("names, formats and lists of strangers take time in proportion", "[content]") {
    const std::string text = '"' + std::string(200'000, '1') + '"';
    const std::string object = "{" + text + ":1}";
    CHECK(schema(R"({"patternProperties":{"^(1+)+x":false}})").fault(object) == nullptr);
    CHECK(schema(R"({"propertyNames":{"not":{"pattern":"^(1+)+x"}}})").fault(object) == nullptr);
    CHECK(schema(R"({"format":"date"})").fault(text) == nullptr);
    std::string list = "[";
    for (int item = 0; item < 100'000; ++item)
        list += std::to_string(item) + ",";
    const JsonSchema unique = schema(R"({"uniqueItems":true,"items":{"type":"integer"}})");
    CHECK(unique.fault(list + "-1]") == nullptr);
    CHECK(unique.fault(list + "7]") != nullptr);
}

TEST_CASE("nothing hides behind a second member of its name", "[content]") {
    CHECK(schema("true").fault(R"([{"a":999,"a":1}])") != nullptr);
    CHECK(schema("true").fault(R"([{"a":"\":","b":{"a":1}}])") == nullptr);
}

TEST_CASE("nothing hides behind a NUL after the JSON", "[content]") {
    const std::string text("{}\0anything", 11);
    CHECK(json_fault(text) != nullptr);
    CHECK(schema("true").fault(text) != nullptr);
}

}  // namespace quorate::broker
