#include "broker/ctl/contexts.h"

#include <filesystem>
#include <fstream>

#include <sys/stat.h>

#include "broker/ctl/command_line.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::ctl {
namespace {

const Endpoint kProduction{{"a:1", "b:2"},  "c.pem",     "k.pem", "ca.pem",
                           "quorate-admin", "ops.token", ""};
const Endpoint kTrial{{"c:3"}, "", "", "", "", "", ""};

TEST_CASE("contexts are kept in a file that only their user reads", "[ctl]") {
    const test::TempDir directory;
    const std::string path = directory.path() + "/not/yet/contexts.json";
    REQUIRE(read_contexts(path).ok());
    CHECK(read_contexts(path)->by_name.empty());

    const Contexts before{"production", {{"production", kProduction}, {"trial", kTrial}}};
    REQUIRE(write_contexts(path, before).ok());
    const auto after = read_contexts(path);
    REQUIRE(after.ok());
    CHECK(after->current == "production");
    CHECK(after->by_name == before.by_name);
    struct stat status {};
    REQUIRE(::stat(path.c_str(), &status) == 0);
    CHECK((status.st_mode & 0777U) == 0600);

    std::ofstream(path) << "{\"current\": 1}";
    const auto damaged = read_contexts(path);
    REQUIRE_FALSE(damaged.ok());
    CHECK(damaged.error().message.starts_with(path + ": invalid contexts file"));
    CHECK_FALSE(write_contexts("/dev/null/contexts.json", before).ok());
}

TEST_CASE("a context says what the command line leaves open", "[ctl]") {
    const Contexts contexts{"production", {{"production", kProduction}, {"trial", kTrial}}};
    const auto endpoint = [&contexts](std::vector<std::string> options) {
        options.insert(options.end(), {"node", "list"});
        const auto out = parse_command_line(options, "1", contexts);
        REQUIRE(std::holds_alternative<Request>(out));
        return std::get<Request>(out).endpoint;
    };
    CHECK(endpoint({}) == kProduction);
    CHECK(endpoint({"--context", "trial"}) == kTrial);
    CHECK(endpoint({"--server", "d:4"}).servers == std::vector<std::string>{"d:4"});
    CHECK(endpoint({"--server", "d:4"}).tls_ca == "ca.pem");
    CHECK(endpoint({"--server", "d:4"}).token_file.empty());
    const auto unknown = parse_command_line({"--context", "x", "node", "list"}, "1", contexts);
    REQUIRE(std::holds_alternative<ExitNow>(unknown));
    CHECK(std::get<ExitNow>(unknown).code == ExitCode::Usage);
}

}  // namespace
}  // namespace quorate::ctl
