#include "broker/ctl/command_line.h"

#include <iomanip>
#include <sstream>

#include "broker/ctl/text.h"
#include "broker/ctl/waiting.h"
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
    CHECK(request({"cluster", "status"}).command == "cluster status");
    CHECK(request({"node", "list"}).command == "node list");
    const Request drain = request({"node", "drain", "n1", "--note", "a new kernel", "--wait"});
    CHECK(drain.command == "node drain");
    CHECK(drain.name == "n1");
    CHECK(drain.note == "a new kernel");
    CHECK(drain.wait);
    CHECK(request({"node", "undrain", "1"}).command == "node undrain");
    for (const std::string verb : {"remove", "decommission"}) {
        const Request remove = request({"node", verb, "7", "--force", "--yes"});
        CHECK(remove.command == "node remove");
        CHECK(remove.name == "7");
        CHECK(remove.force);
        CHECK(remove.yes);
        CHECK(remove.destroys);
    }
    CHECK(request({"node", "forget", "n1"}).command == "node forget");
    CHECK(request({"node", "forget", "n1"}).destroys);
    CHECK_FALSE(drain.destroys);
    CHECK(request({"user", "list"}).command == "user list");
    CHECK(request({"user", "put"}).command == "user put");
    CHECK(request({"user", "remove", "alice"}).name == "alice");
    CHECK(request({"acl", "list"}).command == "acl list");
    CHECK(request({"acl", "put", "plant"}).name == "plant");
    CHECK(request({"acl", "get", "plant"}).command == "acl get");
    CHECK(request({"acl", "remove", "plant"}).command == "acl remove");
    const Request test = request({"acl", "test", "publish", "a/b", "user=ann"});
    CHECK(test.command == "acl test");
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
    CHECK(check.command == "check quorum");
    CHECK(check.warn == 2.0);
    CHECK(check.critical == 0.5);
    CHECK_FALSE(request({"check", "leader"}).warn.has_value());
    const Request wait = request({"cluster", "wait", "--for", "nodes=5"});
    CHECK(goal_of(wait.value)->kind == Goal::Kind::Nodes);
    CHECK(goal_of(wait.value)->nodes == 5);
    CHECK(wait.timeout == std::chrono::hours(1));
    CHECK(goal_of(request({"cluster", "wait"}).value)->kind == Goal::Kind::Healthy);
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
             {"node", "list", "--timeout"},
             {"node", "list", "-o", "json", "-o", "csv"},
             {"config", "apply", "a.yaml", "-f", "b.yaml"},
             {"publish", "a", "m", "--qos", "3"},
             {"token", "issue", "ci", "--for", "0"},
             {"client", "ban", "pump", "--for", "0"},
             {"node", "list", "--timeout", "0"},
             {"cluster", "wait", "--for", ""},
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

TEST_CASE("flags take every usual spelling, and time flags take durations", "[ctl]") {
    CHECK(request({"node", "list", "--timeout=1h30m"}).timeout == std::chrono::minutes(90));
    CHECK(request({"node", "list", "-ojson"}).output == OutputForm::Json);
    CHECK(request({"-qo", "csv", "node", "list"}).quiet);
    CHECK(request({"client", "ban", "a", "--for", "1h"}).seconds == 3600);
    CHECK(request({"client", "ban", "a", "--for", "60"}).seconds == 60);
    CHECK(request({"check", "latency", "--warn", "500ms"}).warn == 0.5);
    CHECK(request({"check", "cert", "--warn", "36h"}).warn == 1.5);
    CHECK(request({"node", "forget", "n1", "--yes=True"}).yes);
    CHECK(request({"check", "latency", "--topic", ""}).name.empty());
    CHECK(request({"publish", "a", "-5"}).mqtt.payload == "-5");
    CHECK(request({"client", "show", "--", "--odd"}).name == "--odd");
    CHECK(request({"client", "show", "help"}).name == "help");
    CHECK(request({"client", "show", "node"}).name == "node");
    CHECK(request({"client", "show", "list"}).name == "list");
    CHECK(request({"publish", "a", "[1,2]"}).mqtt.payload == "[1,2]");
    CHECK(request({"publish", "a", ""}).mqtt.payload.empty());
    CHECK(refusal({"nodes", "list"}).err.find("did you mean \"node\"") != std::string::npos);
    CHECK(refusal({"nod", "trace"}).err.find("unknown command \"nod\"") != std::string::npos);
}

TEST_CASE("a file is named by -f or in the older way", "[ctl]") {
    CHECK(request({"acl", "put", "plant", "-f", "a"}).file == "a");
    CHECK(request({"user", "put", "-f", "-"}).file == "-");
    CHECK(request({"config", "apply", "-f", "a"}).file == "a");
    CHECK(request({"config", "apply", "a"}).file == "a");
    CHECK(request({"backup", "create", "--to", "."}).file == ".");
    CHECK(request({"backup", "create", "-f", "a"}).file == "a");
    CHECK(refusal({"backup", "create", "--to", "/no-such-directory"}).code == ExitCode::Usage);
    CHECK(request({"backup", "create", "a"}).file == "a");
    CHECK(request({"publish", "topic", "-f", "a"}).file == "a");
    CHECK(request({"audit", "verify", "-f", "a", "-f", "b"}).words.size() == 2);
}

TEST_CASE("an unknown command or flag gets a suggestion", "[ctl]") {
    const auto suggests = [](const std::vector<std::string>& arguments, const std::string& words) {
        return refusal(arguments).err.find("did you mean \"" + words + "\"?") != std::string::npos;
    };
    CHECK(suggests({"nodes"}, "node"));
    CHECK(suggests({"drain"}, "node drain"));
    CHECK(suggests({"node", "ls"}, "node list"));
    CHECK(suggests({"node", "delete"}, "node remove"));
    CHECK(suggests({"session", "rm"}, "session delete"));
    CHECK(suggests({"user", "add"}, "user put"));
    CHECK(suggests({"cluster", "stauts"}, "cluster status"));
    CHECK(suggests({"node", "drain", "n1", "--dryrun"}, "--dry-run"));
}

TEST_CASE("help has examples and the global flags", "[ctl]") {
    const std::string help = refusal({"node", "drain", "--help"}).out;
    CHECK(help == refusal({"help", "node", "drain"}).out);
    for (const char* part : {"Examples:\n  quoratectl node drain n1", "--note TEXT", "--server"})
        CHECK(help.find(part) != std::string::npos);
    CHECK(refusal({"help"}).out.find("QUORATECTL_TLS_CA") != std::string::npos);
    CHECK(refusal({"reference", "--man"}).out.find("node drain n1") != std::string::npos);
}

TEST_CASE("every command has an example, and every example parses", "[ctl]") {
    Contexts contexts;
    contexts.by_name["prod"].servers = {"a:1"};
    std::size_t examples = 1;
    for (const std::string& line : split(refusal({"reference"}).out, '\n')) {
        INFO(line);
        if (line.starts_with("## ")) {
            CHECK(examples > 0);
            examples = 0;
            CHECK(refusal({"help", split(line, ' ').at(2)}).code == ExitCode::Ok);
        } else if (line.starts_with("source ") || line.starts_with("quorate ")) {
            ++examples;
        } else if (line.starts_with("quoratectl ")) {
            ++examples;
            // Without what the shell handles, and without a file that would have to exist.
            std::istringstream words(
                line.substr(0, std::min(line.find_first_of("|<>"), line.find("--token-file"))));
            std::vector<std::string> arguments;
            for (std::string word; words >> std::quoted(word, '\'');)
                arguments.push_back(word);
            const auto out =
                parse_command_line({arguments.begin() + 1, arguments.end()}, "1", contexts);
            const auto* exit_now = std::get_if<ExitNow>(&out);
            CHECK((exit_now == nullptr ? "" : exit_now->err).empty());
        }
    }
}

}  // namespace
}  // namespace quorate::ctl
