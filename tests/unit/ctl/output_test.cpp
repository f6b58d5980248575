#include "broker/ctl/output.h"

#include <quorate/v1/admin.pb.h>
#include <quorate/v1/shards.pb.h>

#include "broker/ctl/commands/commands.h"
#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

Output named(OutputForm form) {
    Output out(form);
    out.node_name = [](uint32_t id) { return "n" + std::to_string(id); };
    return out;
}

std::string listed_as(const google::protobuf::Message& reply,
                      const std::vector<std::string>& columns, const Output& form) {
    return shown(reply, columns_of(reply, columns, form), form, true);
}

v1::NodeListReply two_nodes() {
    v1::NodeListReply out;
    v1::Node& node = *out.add_nodes();
    node.set_id(3);
    node.set_name("n3");
    node.set_running(true);
    node.set_incarnation(12884901889);
    node.set_note("a\nnote");
    v1::Node& gone = *out.add_nodes();
    gone.set_id(11);
    gone.set_name("n11");
    gone.set_state("gone");
    gone.set_replaced_by(12);
    return out;
}

v1::SessionListReply sessions_of(const std::vector<std::string>& client_ids) {
    v1::SessionListReply out;
    for (const std::string& id : client_ids)
        out.add_sessions()->set_client_id(id);
    return out;
}

TEST_CASE("the JSON and YAML of a node have stable names", "[ctl]") {
    v1::NodeListReply reply = two_nodes();
    reply.mutable_nodes()->RemoveLast();
    CHECK(shown(reply, {}, OutputForm::Yaml, true) ==
          "nodes:\n"
          "  - id: 3\n"
          "    name: \"n3\"\n"
          "    address: \"\"\n"
          "    state: \"\"\n"
          "    running: true\n"
          "    incarnation: 12884901889\n"
          "    replicas: 0\n"
          "    leads: 0\n"
          "    note: \"a\\nnote\"\n"
          "    replaced_by: 0\n"
          "    unreachable: false\n"
          "    stale: false\n"
          "    zone: \"\"\n");
    CHECK(shown(v1::NodeOrderReply(), {}, OutputForm::Json, true) == "{\n  \"node\": null\n}\n");
    CHECK(shown(v1::NodeListReply(), {}, OutputForm::Json, true) == "{\n  \"nodes\": []\n}\n");
}

TEST_CASE("a table is sorted and has names and units, while CSV stays raw", "[ctl]") {
    v1::SessionListReply reply = sessions_of({"c10", "c9", "c11"});
    reply.mutable_sessions(0)->set_node(2);
    reply.mutable_sessions(0)->set_queued_bytes(1536);
    reply.mutable_sessions(2)->set_seconds_left(604'800);
    const std::vector<std::string> columns{"client_id", "node", "seconds_left", "queued_bytes"};
    CHECK(listed_as(reply, columns, named(OutputForm::Table)) ==
          "CLIENT ID  NODE  EXPIRES IN  QUEUED BYTES\n"
          "c9         -     never       0B\n"
          "c10        n2    -           1.5KiB\n"
          "c11        -     7d          0B\n");
    CHECK(listed_as(reply, columns, named(OutputForm::Csv)) ==
          "CLIENT ID,NODE,SECONDS LEFT,QUEUED "
          "BYTES\r\nc10,2,0,1536\r\nc9,0,0,0\r\nc11,0,604800,0\r\n");
    CHECK(listed_as(reply, columns, named(OutputForm::Name)) == "c10\nc9\nc11\n");
}

TEST_CASE("a session that is not durable is listed without the limits of a queue", "[ctl]") {
    v1::SessionListReply reply = sessions_of({"a", "b"});
    reply.mutable_sessions(0)->set_queue_policy("pace");
    reply.mutable_sessions(0)->set_queue_messages_max(400);
    reply.mutable_sessions(0)->set_pace_delay_ms(120);
    CHECK(listed_as(reply,
                    {"client_id", "queue_messages_max", "queue_policy", "dropped", "pace_delay_ms"},
                    {}) ==
          "CLIENT ID  LIMIT  POLICY  DROPPED  PACING\n"
          "a          400    pace    0        120ms\n"
          "b          -      -       -        -\n");
}

TEST_CASE("a wide table has every field", "[ctl]") {
    v1::GroupListReply reply;
    v1::Group& group = *reply.add_groups();
    group.set_id(16);
    group.set_name("shard-0");
    group.set_leader(2);
    group.add_voters(1);
    group.add_voters(2);
    CHECK(listed_as(reply, {"name"}, named(OutputForm::Wide)) ==
          "ID  NAME     LEADER  VOTERS  LEARNERS  WANTED  MOVING  VOTERS WANTED  STALE\n"
          "16  shard-0  n2      n1,n2   -         -       no      0              no\n");
}

TEST_CASE("control characters and invalid UTF-8 are escaped visibly", "[ctl]") {
    CHECK(escaped("a\n\t\x1b[2J\x7f") == "a\\n\\t\\x1b[2J\\u007f");
    CHECK(escaped("\xc2\x9b\xc2\x85\xe2\x80\xa8") == "\\u009b\\u0085\\u2028");
    CHECK(escaped(std::string{'\xe2', '\x80', '\xae'}) == "\\u202e");
    CHECK(escaped("\xff-\xe2\x80") == "\\xff-\\xe2\\x80");
    CHECK(escaped("Gr\xc3\xbcn \xf0\x9f\x99\x82") == "Gr\xc3\xbcn \xf0\x9f\x99\x82");
    CHECK(escaped_lines("a\tb\r\nc\r\x1b\n") == "a\tb\r\nc\\r\\x1b\n");
}

TEST_CASE("a character is replaced at the ends of a text and beside itself", "[ctl]") {
    CHECK(replaced("-a--b-", '-', "<->") == "<->a<-><->b<->");
    CHECK(replaced("ab", 'c', "d") == "ab");
    CHECK(replaced("", 'c', "d").empty());
}

TEST_CASE("a list of names has only names that exist", "[ctl]") {
    const v1::SessionListReply reply = sessions_of({"a\nb", "c\xc2\x9b", "d"});
    CHECK(listed_as(reply, {"client_id"}, {}) == "CLIENT ID\na\\nb\nc\\u009b\nd\n");
    Output names(OutputForm::Name);
    CHECK(listed_as(reply, {"client_id"}, names) == "c\xc2\x9b\nd\n");
    names.terminal = true;
    CHECK(listed_as(reply, {"client_id"}, names) == "d\n");
}

TEST_CASE("a CSV cell is quoted, and cannot become a formula", "[ctl]") {
    const auto reply = sessions_of({"=1*2", "+1", "@a", "-1+2", " =1", "-1.5", "-", "a \"b\", c"});
    CHECK(
        listed_as(reply, {"client_id"}, OutputForm::Csv) ==
        "CLIENT ID\r\n'=1*2\r\n'+1\r\n'@a\r\n'-1+2\r\n' =1\r\n-1.5\r\n-\r\n\"a \"\"b\"\", c\"\r\n");
}

TEST_CASE("a path picks values of the JSON, a line each", "[ctl]") {
    const auto picked = [](const char* text) {
        const auto path = parse_json_path(text);
        REQUIRE(path);
        Output form(OutputForm::Path);
        form.path = *path;
        return shown(two_nodes(), {}, form, true);
    };
    CHECK(picked("{.nodes[*].name}") == "n3\nn11\n");
    CHECK(picked("$.nodes[0].note") == "a\\nnote\n");
    CHECK(picked(".nodes[-1].id") == "11\n");
    CHECK(picked("{.nodes[?(@.state==\"gone\")].replaced_by}") == "12\n");
    CHECK(picked(".nodes[?(@.running==true)].name") == "n3\n");
    for (const char* nothing : {".nodes[2]", ".nodes[-3]", ".nodes.id", "[*]"})
        CHECK(picked(nothing).empty());
    for (const char* wrong : {"", "{}", "nodes", "..a", "[", "[1", "[x]", "[?(@.a==\"b)]", "{.a"})
        CHECK_FALSE(parse_json_path(wrong));
}

TEST_CASE("shards that are missing for one reason are one plain error", "[ctl]") {
    v1::SessionListReply reply;
    CHECK(missing_text(reply, {}).empty());
    for (int shard = 0; shard < 64; ++shard) {
        v1::MissingPart& part = *reply.add_missing();
        part.set_part("shard-" + std::to_string(shard));
        part.set_why(
            "failed to connect to all addresses; last error: UNKNOWN: ipv4:127.0.0.1:23133: "
            "Failed to connect to remote host: Connection refused");
    }
    CHECK(missing_text(reply, {}) ==
          "no answer from shard-0, shard-1, shard-2 and 61 more: connection refused");
    CHECK(with_node_names("node 3: down; node 1a, node 2", named(OutputForm::Table)) ==
          "node n3: down; node 1a, node n2");
}

TEST_CASE("the status of a cluster says what is missing", "[ctl]") {
    v1::ClusterStatusReply view;
    view.set_cluster_id("00ff");
    view.set_answered_by(2);
    view.set_shards(64);
    view.set_replication_factor(3);
    view.set_meta_leader(1);
    view.set_nodes(3);
    view.set_nodes_running(3);
    CHECK(shown_status(view, named(OutputForm::Table)) ==
          "cluster      00ff\n"
          "answered by  node n2\n"
          "ready        yes\n"
          "nodes        3 of 3 running\n"
          "shards       64, replication factor 3\n"
          "features     level 0\n"
          "meta         led by node n1\n"
          "groups       0 without a known leader, 0 moving\n");
    view.set_not_ready("cut off");
    view.set_meta_leader(0);
    const std::string text = shown_status(view, OutputForm::Table);
    CHECK(text.find("no: cut off") != std::string::npos);
    CHECK(text.find("no known leader") != std::string::npos);
    CHECK(shown_status(view, OutputForm::Json).find("\"ready\": false") != std::string::npos);
}

}  // namespace
}  // namespace quorate::ctl
