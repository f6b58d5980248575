#include "broker/ctl/desired_state.h"

#include <filesystem>
#include <fstream>

#include <sys/stat.h>

#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::ctl {
namespace {

namespace fs = std::filesystem;
const std::string kRules = "rules: [{deny: all}]\n";

struct Folder : test::TempDir {
    // The error, or the lists and then the unread files, of all that was written so far.
    std::string with(const std::map<std::string, std::string>& files) {
        for (const auto& [name, text] : files) {
            fs::create_directories((fs::path(path()) / name).parent_path());
            std::ofstream(path() + "/" + name) << text;
        }
        const Status read = read_desired_state(path(), {path() + "/skip.txt"}, state = {});
        if (!read.ok()) return read.error().message.substr(path().size() + 1);
        std::string out;
        for (const auto& list : state.lists)
            out += list.first + " ";
        for (const std::string& each : state.unread)
            out += each.substr(path().size(), each.find(": ") - path().size()) + " ";
        return out;
    }
    DesiredState state;
};

TEST_CASE_METHOD(Folder, "apply knows what it has not read, unless it is ignored", "[ctl]") {
    fs::create_symlink("nowhere", path() + "/dangling");
    fs::create_directory_symlink(".", path() + "/loop");
    fs::create_symlink("nowhere", path() + "/license");
    REQUIRE(::mkfifo((path() + "/fifo.yaml").c_str(), 0600) == 0);
    with({{"README.md", ""}, {".git/x", ""}, {"skip.txt", ""}, {"kustomization.yaml", "a: b"}});
    with({{"a.yaml", kRules}, {"a.yaml~", ""}, {"q.yaml", "rules: [{queue_full: reject}]"}});
    CHECK(with({{"b.yaml~", ""}, {"license.user", ""}, {"c.yaml.j2", ""}, {"d/e.yaml", kRules}}) ==
          "a e /b.yaml~ /c.yaml.j2 /dangling /fifo.yaml /license /license.user /loop ");
    CHECK(with({{".quorateignore", "# x\r\n*/a.yaml\r\n*.j2\r\nd/\r\n/[bfl]*"}}) == "a /dangling ");
    CHECK(with({{"a.yaml", "rule: [{deny: all}]"}}).starts_with("a.yaml: expected the key rules"));
    CHECK(with({{"a.yaml", std::string(300'000, '[')}}).starts_with("a.yaml: it is larger"));
}

TEST_CASE_METHOD(Folder, "a file of tenants is read, or its fault is named", "[ctl]") {
    const auto read = [this](const std::string& list) {
        return with({{"t.yaml", "tenants: [" + list + "]"}});
    };
    CHECK(
        read("{name: b, publish_rate: 9/s}, {name: a, prefix: x, max_queued_bytes: 1KiB}").empty());
    REQUIRE(state.tenants.size() == 2);
    CHECK(state.tenants[0].record == mqtt::TenantRecord{"a", "x/", {.queued_bytes = 1024}});
    CHECK(state.tenants[1].record == mqtt::TenantRecord{"b", "tenants/b/", {.publish_rate = 9}});
    CHECK(read("{name: a, open: true}, {name: b, open: false}").empty());
    CHECK(state.tenants.at(0).record.access == mqtt::TenantAccess::Open);
    CHECK(state.tenants.at(1).record.access == mqtt::TenantAccess::Closed);
    for (const auto& [list, fault] :
         std::map<std::string, std::string>{{"{name: a}, {name: a}", "the same name"},
                                            {"{name: a, prefix: tenants}, {name: b}", "overlaps"},
                                            {"{name: a, max_session: 1}", "unknown key"},
                                            {"{name: a, max_sessions: -1}", "a whole number"},
                                            {"{name: a, open: null}", "true or false"},
                                            {"{prefix: x}", "name"}})
        CHECK(read(list).find(fault) != std::string::npos);
}

TEST_CASE_METHOD(Folder, "a list that gets another name knows its former ones", "[ctl]") {
    CHECK(with({{"acme/acl.yaml", kRules}, {"acl-b.yaml", kRules}}) == "acl acl-b ");
    CHECK(state.former_lists.contains("acl--acme"));
    CHECK(with({{"globex/acl.yaml", kRules}}) == "acl--acme acl--globex acl-b ");
    CHECK(state.former_lists.contains("acl"));
    CHECK(state.surplus_lists.empty());
    CHECK_FALSE(state.former_lists.contains("acl--acme"));
}

TEST_CASE_METHOD(Folder, "a damaged client of dynamic security has a name and a line", "[ctl]") {
    const std::string start = R"({"clients": [{"username": "a\"{"},)" + std::string("\n\n");
    CHECK(with({{"d.json", start + R"({"username": "b", "password": 1}]})"}})
              .starts_with("d.json:3: client \"b\": "));
    CHECK(with({{"d.json", start + R"({"username": "b"}]})"}}) == "d ");
    CHECK(state.users.at(1).line == 3);
}

}  // namespace
}  // namespace quorate::ctl
