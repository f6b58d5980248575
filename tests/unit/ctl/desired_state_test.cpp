#include "broker/ctl/definitions/desired_state.h"

#include <filesystem>
#include <fstream>

#include <sys/stat.h>

#include <fmt/format.h>

#include "broker/config/yaml_document.h"
#include "broker/ctl/definitions/plan.h"
#include "broker/ctl/definitions/queues.h"
#include "broker/ctl/definitions/tenants.h"
#include "cluster/meta/meta_records.h"
#include "proto/mqtt/tenant_record.h"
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
        for (const Definition& list : state.of(kAclLists))
            out += list.name + " ";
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
    REQUIRE(state.of(kTenants).size() == 2);
    const auto tenant = [this](std::size_t at) {
        return entry_of<v1::TenantPutRequest>(state.of(kTenants).at(at));
    };
    CHECK(key_lines(tenant_keys(), tenant(0)) == "prefix: x/\nmax_queued_bytes: 1024\n");
    CHECK(key_lines(tenant_keys(), tenant(1)) == "prefix: tenants/b/\npublish_rate: 9\n");
    CHECK((tenant(0).name() == "a" && !tenant(0).has_open()));
    CHECK(read("{name: a, open: true}, {name: b, open: false}").empty());
    CHECK(tenant(0).open());
    CHECK((tenant(1).has_open() && !tenant(1).open()));
    for (const auto& [list, fault] :
         std::map<std::string, std::string>{{"{name: a}, {name: a}", "the same name"},
                                            {"{name: a, prefix: tenants}, {name: b}", "overlaps"},
                                            {"{name: a, max_session: 1}", "unknown key"},
                                            {"{name: a, max_sessions: -1}", "a whole number"},
                                            {"{name: a, open: null}", "true or false"},
                                            {"{prefix: x}", "name"}})
        CHECK(read(list).find(fault) != std::string::npos);
}

TEST_CASE_METHOD(Folder, "a file of queues is read, or its fault is named", "[ctl]") {
    const auto read = [this](const std::string& keys) {
        return with({{"q.yaml", "queues:\n- {name: a, filter: x}\n- {" + keys + "}"}});
    };
    CHECK(read("name: a, tenant: t, filter: y, max_bytes: 2KiB, max_age: 2m, emqx: true, "
               "retry_delay: 250ms, retry_delay_max: 1m, ack_timeout: off, prefetch: 7, qos0: live")
              .empty());
    const auto lines = [this](std::size_t at) {
        return key_lines(queue_keys(),
                         entry_of<v1::DeclaredQueuePutRequest>(state.of(kQueues).at(at)));
    };
    CHECK(lines(0) == fmt::format("filter: x\nmax_messages: {}\nmax_bytes: {}\nfull: pace\n"
                                  "max_age: 0s\nmax_deliveries: 0\nretry_delay: 1000ms\n"
                                  "retry_delay_max: 300000ms\nack_timeout: 300000ms\nprefetch: 0\n"
                                  "qos0: persist\nemqx: false\n",
                                  kQueueMessagesDefault, kQueueBytesDefault));
    CHECK(lines(1) ==
          "filter: y\nmax_messages: 12000000\nmax_bytes: 2048\nfull: pace\nmax_age: 120s\n"
          "max_deliveries: 0\nretry_delay: 250ms\nretry_delay_max: 60000ms\nack_timeout: 0ms\n"
          "prefetch: 7\nqos0: live\nemqx: true\n");
    for (const auto& [keys, fault] : std::map<std::string, std::string>{
             {"name: a, filter: y", "queue \"a\" has the same name as the one at "},
             {"name: b", "expected a name and a filter"},
             {"name: b, filter: y, prefetch: 65536", "prefetch: expected 1 to 65535, or auto"},
             {"name: b, filter: y, retry_delay: 50d",
              "retry_delay: expected a duration of at most"},
             {"name: b, filter: y, qos0: keep", "qos0: expected persist or live"},
             {"name: b, filter: ~", "filter: expected a single value"},
             {"name: b, filter: y, filter: z", "queues.filter: set twice"},
             {"name: b, filter: y, max_age: 1500ms", "max_age: expected a duration"},
             {"name: b, filter: y, max_messages: 4294967296", "max_messages: expected a whole"},
             {"name: b, filter: y, age: 1", "unknown key \"age\"; expected name, filter"}})
        CHECK(read(keys).substr(0, 10 + fault.size()) == "q.yaml:3: " + fault);
}

TEST_CASE("every key has a field, and every setting a key", "[ctl]") {
    v1::TenantPutRequest tenant;
    v1::DeclaredQueuePutRequest queue;
    const auto fill = [](std::span<const Key> keys, google::protobuf::Message& to) {
        for (const Key& key : keys)
            CHECK((set_key(key, "true", to) || set_key(key, "1", to) || set_key(key, "1s", to) ||
                   set_key(key, "live", to)));
    };
    const auto is_full = [](const google::protobuf::Message& message) {
        std::vector<const google::protobuf::FieldDescriptor*> present;
        message.GetReflection()->ListFields(message, &present);
        return std::ssize(present) == message.GetDescriptor()->field_count();
    };
    fill(tenant_keys(), tenant);
    fill(queue_keys(), queue);
    CHECK(is_full(tenant.quotas()));
    CHECK(is_full(queue.settings()));
    for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas)
        CHECK(key_lines(tenant_keys(), tenant).contains(fmt::format("\n{}: 1\n", quota.key)));
}

TEST_CASE_METHOD(Folder, "one definition too many is refused before the rest is parsed", "[ctl]") {
    std::string queues = "queues:\n";
    for (std::size_t at = 0; at < kQueues.count_max; ++at)
        queues += fmt::format("- name: q{}\n  filter: x\n", at);
    CHECK(with({{"q.yaml", queues + "- name: more\n- name: further\n- ]]"}}) ==
          "q.yaml:4002: there are more than the cluster's limit of 2,000 declared queues");
    CHECK(broker::check_yaml({"[a, b]", "f", true, 2}).ok());
    CHECK(broker::check_yaml({"[a, b, c]", "f", true, 2}).error().message ==
          "f:1: the text has more than the limit of 2 values");
    CHECK(kUsers.count_max == cluster::kUsersMax);
    CHECK(kAclLists.count_max == cluster::kAclListsMax);
    CHECK(kAclLists.file_bytes_max == cluster::kAclListBytesMax);
}

TEST_CASE("a diff has the lines that go and come, and a moved line does both", "[ctl]") {
    CHECK(line_diff("a\nb\nc\n", "a\nx\nc\nd\n") == "- b\n+ x\n+ d\n");
    CHECK(line_diff("a\nb\na\n", "b\na\nb\n") == "- a\n+ b\n");
    CHECK(line_diff("a\n\nb", "a\nb\n").empty());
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
    CHECK(state.of(kUsers).at(1).line == 3);
}

}  // namespace
}  // namespace quorate::ctl
