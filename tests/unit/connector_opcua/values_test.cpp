#include "broker/connector/opcua/values.h"

#include <algorithm>

#include "broker/connector/opcua/endpoint_choice.h"
#include "broker/connector/opcua/message_guard.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector::opcua {
namespace {

TEST_CASE("a node ID is printed as it was read, and a malformed one is refused") {
    for (const char* text : {"i=85", "ns=65535;i=4294967295", "nsu=urn:a%3Bb%25;s=x;i=1",
                             "ns=1;g=09087e75-8e5e-499b-954f-f2a9603db28a", "ns=2;b=AP8="}) {
        const auto node = parse_node(text);
        REQUIRE(node);
        CHECK(node_text(*node) == text);
    }
    for (const char* text : {"", "Force", "s=", "i=-1", "i=4294967296", "ns=65536;i=1", "nsu=;i=1",
                             "ns=1", "g=09087e75", "b=A", "svr=1;i=1"}) {
        CAPTURE(text);
        CHECK_FALSE(parse_node(text));
    }
}

TEST_CASE("a URL has a host, and the port 4840 unless it names one") {
    CHECK(parse_url("opc.tcp://plc/a:1")->port == 4840);
    CHECK(parse_url("opc.tcp://[::1]:7/UA")->host == "::1");
    for (const char* text : {"plc:4840", "opc.tcp://", "opc.tcp://u:p@plc", "opc.tcp://plc:0"})
        CHECK_FALSE(parse_url(text));
}

TEST_CASE("a browsed address leads back to its node, also if a namespace stands twice") {
    const Namespaces namespaces{"ua", "urn:a", "urn:a", ""};
    for (uint16_t index = 0; index < 5; ++index) {
        const NodeId id{index, NodeId::Kind::Numeric, 7};
        CHECK(locate(address_of(id, namespaces), namespaces) == id);
    }
    CHECK(node_text(address_of({1}, namespaces)) == "nsu=urn:a;i=0");
}

TEST_CASE("only the first chunk of a message needs a whole type ID, however the bytes arrive") {
    const auto chunk = [](const char* type, char request, const std::string& body) {
        std::string out = type + std::string(20, '\0') + body;
        out[4] = static_cast<char>(out.size());
        out[20] = request;
        return out;
    };
    const std::string begun = chunk("OPNF", 0, "?") + chunk("MSGC", 1, "\1abc and more");
    const std::string rest = chunk("MSGF", 1, "?");
    const std::vector<std::pair<std::string, bool>> streams{
        {begun + chunk("MSGF", 2, "\2abcdef") + chunk("MSGC", 1, "?") + rest, true},
        {begun + rest + rest, false},
        {begun + chunk("MSGF", 2, "?abcdefg"), false},
        {begun + chunk("CLOA", 2, "?") + rest, false},
        {chunk("MSGF", 1, "\1ab"), false},
        {chunk("MSGC", 1, ""), false},
        {"ACKF" + std::string(4, '\0'), false}};
    for (const auto& [stream, valid] : streams) {
        CAPTURE(stream);
        CHECK(MessageGuard().admits_bytes(stream) == valid);
        MessageGuard guard;
        const auto admits = [&guard](const char& byte) { return guard.admits_bytes({&byte, 1}); };
        CHECK(std::ranges::all_of(stream, admits) == valid);
    }
}

TEST_CASE("no value of another type gets past a limit") {
    const gateway::WriteLimits limits{{}, 0, 0.5};
    for (const Builtin type : {Builtin::Boolean, Builtin::Byte, Builtin::Double, Builtin::String,
                               Builtin::DateTime, Builtin::ByteString}) {
        for (const PointValue& value : {PointValue(true), PointValue("1"), PointValue(int64_t{1})})
            CHECK_FALSE(convert(value, type, limits).ok());
    }
    CHECK_FALSE(convert(PointValue("2026-03-02 08:15"), Builtin::DateTime, {}).ok());
}

TEST_CASE("a write has failed only if its status rules out a change") {
    using gateway::Outcome;
    CHECK(outcome_of({}) == Outcome::Written);
    CHECK(outcome_of({0x803B0000, "BadNotWritable"}) == Outcome::Failed);
    CHECK(outcome_of({0x800A0000, "BadTimeout"}) == Outcome::Unknown);
    CHECK(outcome_of({0x00300000, "GoodClamped"}) == Outcome::Unknown);
}

TEST_CASE("a password goes with the token that encrypts it, or on an encrypted channel") {
    ServerSettings settings;
    settings.user = "operator";
    settings.security = {Policy::Basic256Sha256, SecurityMode::Sign};
    const auto user = TokenPolicy::Kind::UserName;
    Endpoint endpoint{SecurityMode::Sign, policy_uri(Policy::Basic256Sha256)};
    endpoint.tokens = {{user, "unknown", "x#ECC_nistP256"},
                       {user, "plain", policy_uri(Policy::None)}};
    CHECK_FALSE(choose_endpoint(settings, {endpoint}).ok());
    endpoint.tokens.push_back({user, "inherited"});
    CHECK(choose_endpoint(settings, {endpoint})->token_id == "inherited");
    endpoint.tokens.pop_back();
    endpoint.mode = settings.security.mode = SecurityMode::SignAndEncrypt;
    CHECK(choose_endpoint(settings, {endpoint})->token_id == "plain");
}

}  // namespace
}  // namespace quorate::broker::connector::opcua
