#include "broker/connector/gateway/payloads.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector::gateway {
namespace {

std::string parsed(std::string_view payload) {
    const CommandPayload command = parse_command(payload);
    return (command.value.ok() ? value_text(*command.value) : "invalid") + " " + command.id;
}

TEST_CASE("a command is a bare value, or an object with a value and an id") {
    CHECK(parsed(" 12.5\n") == "12.5 ");
    CHECK(parsed("false") == "false ");
    CHECK(parsed(R"({"value":18446744073709551615})") == "18446744073709551615 ");
    CHECK(parsed(R"({"id":"a\"\n","value":-3})") == R"(-3 "a\"\n")");
    CHECK(parsed(R"({"id":7,"value":null})") == "invalid 7");
    CHECK(parsed(R"({"value":"on"})") == R"("on" )");
    CHECK(parsed("ON\n") == "true ");
    CHECK(parsed("no") == "false ");
}

TEST_CASE("an ambiguous or malformed command is refused") {
    for (const char* payload :
         {"", "open", "null", "[1]", "1 2", "1e999", "{}", R"({"value":1,"value":2})",
          R"({"value":1,"unit":"bar"})", R"({"value":1,"id":{}})", R"({"value":{"value":1}})"}) {
        CAPTURE(payload);
        CHECK(parsed(payload) == "invalid ");
    }
    CHECK(parsed(std::string{'1', '\0', '2'}) == "invalid ");
    CHECK(parsed(std::string(kCommandBytesMax, ' ') + "1") == "invalid ");
}

TEST_CASE("null is a value only where the protocol takes it, and only in an object") {
    CHECK(*parse_command(R"({"value":null})", true).value == null_value());
    CHECK(!parse_command("null", true).value.ok());
    CHECK(!parse_command("{}", true).value.ok());
}

TEST_CASE("readings, results and the status are JSON with the time in UTC") {
    const Milliseconds time(1'709'251'199'007);
    const std::string member = R"("time":"2024-02-29T23:59:59.007Z")";
    const Error error{ErrorCode::Io, "a \"b\"\xFF"};
    CHECK(reading_payload({PointValue(1.5), time}, true) ==
          R"({"value":1.5,)" + member + R"(,"quality":"good","gap":true})");
    CHECK(reading_payload({error, time}, false) ==
          R"({"value":null,)" + member + R"(,"quality":"bad","error":"a \"b\"?"})");
    CHECK(reading_payload({PointValue(RawJson{"[1]"}), time, "overridden", true}, true) ==
          R"({"value":[1],)" + member +
              R"(,"quality":"uncertain","error":"overridden","alarm":true,"gap":true})");
    CHECK(result_payload(Outcome::Written, PointValue(true), "7", time) ==
          R"({"result":"written","value":true,)" + member + R"(,"id":7})");
    CHECK(status_payload("", time) == R"({"state":"online",)" + member + "}");
}

}  // namespace
}  // namespace quorate::broker::connector::gateway
