#include "broker/ctl/command_line.h"

#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

std::variant<Request, ExitNow> parsed(const std::vector<std::string>& arguments) {
    return parse_command_line(arguments, "1.2.3");
}

Request request(const std::vector<std::string>& arguments) {
    const auto out = parsed(arguments);
    REQUIRE(std::holds_alternative<Request>(out));
    return std::get<Request>(out);
}

ExitNow refusal(const std::vector<std::string>& arguments) {
    const auto out = parsed(arguments);
    REQUIRE(std::holds_alternative<ExitNow>(out));
    return std::get<ExitNow>(out);
}

TEST_CASE("each verb is known by its noun, and nodes by id or name", "[ctl]") {
    CHECK(request({"cluster", "status"}).verb == Verb::ClusterStatus);
    CHECK(request({"node", "list"}).verb == Verb::NodeList);
    const Request drain = request({"node", "drain", "n1", "--note", "a new kernel", "--wait"});
    CHECK(drain.verb == Verb::NodeDrain);
    CHECK(drain.name == "n1");
    CHECK(drain.note == "a new kernel");
    CHECK(drain.wait);
    CHECK(request({"node", "undrain", "1"}).verb == Verb::NodeUndrain);
    for (const std::string verb : {"remove", "decommission"}) {
        const Request remove = request({"node", verb, "7", "--force", "--yes"});
        CHECK(remove.verb == Verb::NodeDecommission);
        CHECK(remove.name == "7");
        CHECK(remove.force);
        CHECK(remove.yes);
        CHECK(destroys(remove.verb));
    }
    CHECK(request({"node", "forget", "n1"}).verb == Verb::NodeForget);
    CHECK(destroys(Verb::NodeForget));
    CHECK_FALSE(destroys(Verb::NodeDrain));
    CHECK(request({"user", "list"}).verb == Verb::UserList);
    CHECK(request({"user", "put"}).verb == Verb::UserPut);
    CHECK(request({"user", "remove", "alice"}).name == "alice");
    CHECK(request({"acl", "list"}).verb == Verb::AclList);
    CHECK(request({"acl", "put", "plant"}).name == "plant");
    CHECK(request({"acl", "get", "plant"}).verb == Verb::AclGet);
    CHECK(request({"acl", "remove", "plant"}).verb == Verb::AclRemove);
    const Request test = request({"acl", "test", "publish", "a/b", "user=ann"});
    CHECK(test.verb == Verb::AclTest);
    CHECK(test.words == std::vector<std::string>{"publish", "a/b", "user=ann"});
}

TEST_CASE("who is asked, for how long and how it is shown stands before or after the verb",
          "[ctl]") {
    const Request plain = request({"node", "list"});
    CHECK(plain.endpoint.servers == std::vector<std::string>{"127.0.0.1:7401"});
    CHECK(plain.output == OutputForm::Table);
    CHECK(plain.headers);
    CHECK(plain.timeout == std::chrono::seconds(10));
    CHECK(request({"node", "drain", "1", "--wait"}).timeout == std::chrono::hours(1));
    for (const bool before : {false, true}) {
        std::vector<std::string> arguments{"node", "list"};
        const std::vector<std::string> options{"--server",  "a:1,b:2", "-o",          "json",
                                               "--timeout", "2.5",     "--no-headers"};
        arguments.insert(before ? arguments.begin() : arguments.end(), options.begin(),
                         options.end());
        const Request asked = request(arguments);
        CHECK(asked.endpoint.servers == std::vector<std::string>{"a:1", "b:2"});
        CHECK(asked.output == OutputForm::Json);
        CHECK(asked.timeout == std::chrono::milliseconds(2500));
        CHECK_FALSE(asked.headers);
    }
}

TEST_CASE("checks, waits and watches take their bounds", "[ctl]") {
    const Request check = request({"check", "quorum", "--warn", "2", "--crit", "0.5"});
    CHECK(check.verb == Verb::CheckQuorum);
    CHECK(check.warn == 2.0);
    CHECK(check.critical == 0.5);
    CHECK_FALSE(request({"check", "leader"}).warn.has_value());
    const Request wait = request({"cluster", "wait", "--for", "nodes=5"});
    CHECK(wait.goal.kind == Goal::Kind::Nodes);
    CHECK(wait.goal.nodes == 5);
    CHECK(wait.timeout == std::chrono::hours(1));
    CHECK(request({"cluster", "wait"}).goal.kind == Goal::Kind::Healthy);
    CHECK(request({"raft", "groups", "--watch", "0.5"}).watch == std::chrono::milliseconds(500));
    CHECK_FALSE(request({"raft", "groups"}).watch.has_value());
}

TEST_CASE("what is not understood is a usage error on standard error", "[ctl]") {
    for (const std::vector<std::string>& arguments : std::vector<std::vector<std::string>>{
             {},
             {"node"},
             {"node", "dig", "1"},
             {"node", "drain"},
             {"node", "list", "more"},
             {"node", "list", "-o", "xml"},
             {"node", "list", "-o", "prometheus"},
             {"node", "list", "-o", "jsonpath={.nodes[}"},
             {"node", "show", "\xff"},
             {"node", "drain", "1", "--dry-run", "--wait"},
             {"cluster", "wait", "--for", "version="},
             {"config", "set", "log.level"},
             {"config", "set", "log.level="},
             {"token", "issue", "ci", "--quiet"},
             {"token", "issue", "ci", "--for", "0"},
             {"client", "ban", "pump", "--for", "0"},
             {"node", "list", "--timeout", "0"},
             {"cluster", "wait", "--for", "nodes="},
             {"cluster", "wait", "--for", "nodes=3x"},
             {"check", "quorum", "--warn", "few"},
             {"completion", "tcsh"},
             {"context", "use"},
             {"node", "list", "--tls-ca", "/no/such/file"},
         }) {
        const ExitNow out = refusal(arguments);
        CHECK(out.code == ExitCode::Usage);
        CHECK(out.out.empty());
        CHECK_FALSE(out.err.empty());
    }
    CHECK(refusal({"--version"}).out == "quoratectl 1.2.3\n");
    CHECK(refusal({"--help"}).code == ExitCode::Ok);
}

}  // namespace
}  // namespace quorate::ctl
