#include "broker/config/yaml_document.h"

#include <string>

#include "broker/config/yaml_loader.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

std::string yaml_error(const std::string& text) {
    const Status read = check_yaml({text, "f"});
    return read.ok() ? "accepted" : read.error().message;
}

std::string rewritten(const std::string& text) {
    const Result<std::string> plain = plain_yaml({text, "f"});
    return plain.ok() ? *plain : plain.error().message;
}

}  // namespace

TEST_CASE("YAML reads the same however it was saved", "[config]") {
    const std::string clean = "a:\n  b: c\n  d: e\n";
    std::string wide = "\xFF\xFE";
    for (const char c : clean)
        wide.append({c, '\0'});
    for (const std::string& text :
         {clean, wide, "\xEF\xBB\xBF" + clean, "---\n" + clean + "---\n# end\n",
          "---\n# head\n---\n" + clean + "...\n", std::string("a:\r\n  b: c \t\r\n  d: 'e'"),
          std::string("a:\r  b:\tc\r  d: e\r"),
          std::string("a:\n  b: c\n\t\n\t# note\n  d: e\n")}) {
        INFO(text);
        CHECK(rewritten(text) == clean);
    }
}

TEST_CASE("what YAML would drop or misread is refused with its line and cause", "[config]") {
    for (const auto& [text, expected] : std::vector<std::pair<std::string, std::string>>{
             {"a: 1\n\n---\nb: 2\n", "f:3: a second YAML document"},
             {"  a: 1\nb: 2\n", "f:2: text after the end"},
             {"[a], [b]", "f:1: invalid YAML: unexpected comma"},
             {",", "f:1: invalid YAML: unexpected comma"},
             {"a:\n\tb: 1\n", "f:2: invalid YAML: the line is indented with a tab"},
             {"a: \"b\nc: d\n", "f:3: invalid YAML: a closing quote is missing"},
             {"```yaml\na: 1\n```\n", "f:1: invalid YAML: remove the Markdown fence"},
             {"a:\n\xC2\xA0\xC2\xA0z: 1\n", "f:2: the text has a no-break space"},
             {"a: z\xC2\xA0\n", "f:1: the text has a no-break space"},
             {"a:\xC2\xA0\n  z: 1\n", "f:1: invalid YAML: the line has a no-break space"},
             {"a: \xE2\x80\x9Cz\xE2\x80\x9D\n", "f:1: the text has typographic quotes"},
             {"a: {<<: 1}\n", "f:1: <<: expected a mapping"},
             {"a: &x [*x]\n", "f:1: an alias is inside its own anchor"}}) {
        INFO(text << " gives " << yaml_error(text));
        CHECK(yaml_error(text).starts_with(expected));
    }
    CHECK(yaml_error("a: {b: ${C}/d}\n").ends_with("with ${...} in quotes"));
    CHECK(yaml_error("a: *:1883\n").ends_with("starts with * in quotes"));
    CHECK(yaml_error("a: \"z\xC2\xA0\"\n") == "accepted");
}

TEST_CASE("the limits of YAML are named", "[config]") {
    const auto nested = [](std::size_t levels) {
        return std::string(levels, '[') + std::string(levels, ']');
    };
    CHECK(yaml_error(nested(kYamlNestingMax)) == "accepted");
    CHECK(yaml_error(nested(kYamlNestingMax + 1)).ends_with("the limit of 32 levels"));
    CHECK(yaml_error(nested(100'000)).ends_with("the limit of 32 levels"));
    CHECK(yaml_error("- &a " + nested(31) + "\n- [*a]\n").ends_with("the limit of 32 levels"));
    std::string doubling = "- &a0 [x, x]\n";
    for (int i = 1; i < 25; ++i) {
        const std::string before = "*a" + std::to_string(i - 1);
        doubling += "- &a" + std::to_string(i) + " [" + before + ", " + before + "]\n";
    }
    CHECK(yaml_error(doubling).ends_with("aliases expand to more than the limit of 64 MiB"));
}

TEST_CASE("a merge key adds what a mapping does not say itself", "[config]") {
    CHECK(rewritten("x-a: &a {p: 1, q: 1}\nx-b: &b {<<: *a, q: 2, r: 2}\n"
                    "c: {<<: [*b, {r: 3, s: 3}], other: Yes}\n") ==
          "c: {other: Yes, q: 2, r: 2, p: 1, s: 3}\n");
    // A value keeps the line where it is written.
    CHECK(parse_config("x-q: &q\n  max_qos: 3\nmqtt:\n  <<: *q\n", "f")
              .error()
              .message.starts_with("f:2: mqtt.max_qos: expected"));
    CHECK_FALSE(parse_config("x-unused: 1\n", "f").ok());
}

}  // namespace quorate::broker
