// The log line for a closed or refused connection names its cause.
#include <fstream>

#include "broker/access/rules_text.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

void check_close_line(FrontEndRig& rig, const std::string& event, const std::string& code,
                      const std::string& cause) {
    rig.logger->set_level(LogLevel::Info);
    std::string found;
    REQUIRE(rig.until([&] {
        for (const std::string& line : rig.logger->recent().lines) {
            if (line.find("reason_code=") != std::string::npos) found = line;
        }
        return !found.empty();
    }));
    INFO(found);
    CHECK(found.find(event) != std::string::npos);
    CHECK(found.find(code) != std::string::npos);
    CHECK(found.find(cause) != std::string::npos);
}

}  // namespace

TEST_CASE("The log names a lost quorum when a CONNECT is not answered") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.publish_timeout = std::chrono::seconds(2);
    FrontEndRig rig(options, true);
    const auto client = rig.open();
    client->send("CONNECT v5 id=c");
    rig.logger->set_level(LogLevel::Info);
    (void)rig.command("attach");
    rig.clock.skip(std::chrono::seconds(3));
    check_close_line(rig, "client_no_quorum", "0x88 (", "no quorum");
}

TEST_CASE("The log names a wrong password, and the client is not told more than the code") {
    const TempDir dir;
    std::ofstream(dir.file("users")) << "bob:$6$c2FsdHNhbHQ=$" << std::string(86, 'A') << "==\n";
    AuthOptions auth;
    auth.chains = {{AuthMethod::PasswordFile}};
    auth.password_file = dir.file("users");
    std::vector<AuthFault> faults;
    WorkPool pool("passwords", 1, 8);
    FrontEndOptions options;
    options.auth = AuthChain::load(auth, faults);
    options.passwords = &pool;
    FrontEndRig rig(options);
    const auto client = rig.open();
    client->send("CONNECT v5 id=c user=bob pass=guess");
    check_close_line(rig, "client_bad_credentials", "0x86 (", "wrong password");
    CHECK(client->receive(1) == std::vector<std::string>{"CONNACK 0x86"});
    pool.stop();
}

TEST_CASE("The log names a ban, at CONNECT and of a connected client") {
    const auto bans = std::make_shared<BanList>(BanList::parse("client c\n", "bans").value());
    FrontEndOptions options = FrontEndRig::anonymous();
    options.bans = bans;
    FrontEndRig rig;
    SECTION("at CONNECT") {
        rig.front_end.reconfigure(options);
        const auto client = rig.open();
        client->send("CONNECT v5 id=c");
        check_close_line(rig, "client_banned", "0x8A (", "ban list");
    }
    SECTION("connected") {
        const auto client = rig.memory_client("c");
        rig.logger->set_level(LogLevel::Info);
        rig.front_end.reconfigure(options);
        check_close_line(rig, "client_banned", "0x98 (", "banned");
    }
}

TEST_CASE("The log names an ACL denial") {
    FrontEndRig rig;
    auto parsed = parse_access_rules({"rules:\n  - {allow: all, topic: t}\n", "acl", {}});
    REQUIRE(parsed.ok());
    rig.front_end.set_rules(std::make_shared<const AccessRules>(std::move(parsed).value()), 2);
    const auto client = rig.open();
    client->send("CONNECT v5 id=c will=closed:gone");
    check_close_line(rig, "client_acl_denied", "0x87 (Not authorized)", "will topic");
}

TEST_CASE("The log names an ACL denial that disconnects an MQTT 3 publisher") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.denied_ends = true;
    FrontEndRig rig(options);
    auto parsed = parse_access_rules({"rules:\n  - {allow: all, topic: t}\n", "acl", {}});
    REQUIRE(parsed.ok());
    rig.front_end.set_rules(std::make_shared<const AccessRules>(std::move(parsed).value()), 2);
    const auto client = rig.memory_client("c", mqtt::ProtocolVersion::V311);
    client->send("PUBLISH closed x qos=1 id=1");
    check_close_line(rig, "client_acl_denied", "0x87 (", "PUBLISH");
}

TEST_CASE("The log names the limit that refused a connection") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.shared.address_connections_max = 1;
    FrontEndRig rig(options);
    const auto first = rig.memory_client("a");
    const auto second = rig.open();
    second->send("CONNECT v5 id=b");
    check_close_line(rig, "client_limit_exceeded", "0x97 (", "limits.max_connections_per_address");
}

TEST_CASE("The log names a protocol error") {
    FrontEndRig rig;
    const auto client = rig.memory_client("c");
    client->send("CONNECT v5 id=c");
    check_close_line(rig, "client_protocol_error", "0x82 (", "second CONNECT");
}

}  // namespace quorate::broker::test
