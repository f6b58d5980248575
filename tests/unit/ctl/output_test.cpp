#include "broker/ctl/output.h"

#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

const NodeView kNode{3, "n3", "h:7400", "draining", true, 12884901889, 10, 0, "a\nnote", 0};

TEST_CASE("nodes are a table whose columns are as wide as they need", "[ctl]") {
    NodeView gone{11, "n11", "", "gone", false, 0, 0, 0, "", 12};
    CHECK(shown({kNode, gone}, OutputForm::Table, true) ==
          "ID  NAME  STATE     RUNNING  REPLICAS  LEADS  ADDRESS  NOTE\n"
          "3   n3    draining  yes      10        0      h:7400   a note\n"
          "11  n11   gone      no       0         0\n");
    CHECK(shown({gone}, OutputForm::Table, false) == "11  n11  gone  no  0  0\n");
}

TEST_CASE("the JSON of a node has stable names", "[ctl]") {
    CHECK(shown(kNode, OutputForm::Json) ==
          "{\n"
          "  \"node\": {\n"
          "    \"id\": 3,\n"
          "    \"name\": \"n3\",\n"
          "    \"address\": \"h:7400\",\n"
          "    \"state\": \"draining\",\n"
          "    \"running\": true,\n"
          "    \"incarnation\": 12884901889,\n"
          "    \"replicas\": 10,\n"
          "    \"leads\": 0,\n"
          "    \"note\": \"a\\nnote\",\n"
          "    \"replaced_by\": 0,\n"
          "    \"unreachable\": false,\n"
          "    \"stale\": false\n"
          "  }\n"
          "}\n");
    CHECK(shown(NodeView(), OutputForm::Json) == "{\n  \"node\": null\n}\n");
    CHECK(shown(std::vector<NodeView>(), OutputForm::Json, true) == "{\n  \"nodes\": []\n}\n");
    CHECK(shown(NodeView(), OutputForm::Table) == "the node is forgotten\n");
}

TEST_CASE("what is listed is also YAML, CSV and names", "[ctl]") {
    const std::vector<GroupView> groups{{16, "shard-0", 2, {1, 2, 3}, {}, {1, 2, 3}, false},
                                        {17, "shard-1", 0, {1, 2}, {4}, {1, 4}, true}};
    CHECK(shown(groups, OutputForm::Table, true) ==
          "ID  NAME     LEADER  VOTERS  LEARNERS  MOVES TO\n"
          "16  shard-0  2       1 2 3   -\n"
          "17  shard-1  none    1 2     4         1 4\n");
    CHECK(shown(groups, OutputForm::Name, true) == "shard-0\nshard-1\n");
    CHECK(shown(std::vector<GroupView>(), OutputForm::Name, true).empty());
    CHECK(shown({kNode}, OutputForm::Yaml, true) ==
          "nodes:\n"
          "  - id: 3\n"
          "    name: \"n3\"\n"
          "    address: \"h:7400\"\n"
          "    state: \"draining\"\n"
          "    running: true\n"
          "    incarnation: 12884901889\n"
          "    replicas: 10\n"
          "    leads: 0\n"
          "    note: \"a\\nnote\"\n"
          "    replaced_by: 0\n"
          "    unreachable: false\n"
          "    stale: false\n");
    NodeView node = kNode;
    node.note = "a \"b\", c";
    CHECK(shown({node}, OutputForm::Csv, true) ==
          "ID,NAME,STATE,RUNNING,REPLICAS,LEADS,ADDRESS,NOTE\r\n"
          "3,n3,draining,yes,10,0,h:7400,\"a \"\"b\"\", c\"\r\n");
}

TEST_CASE("a path picks values of the JSON, a line each", "[ctl]") {
    const auto picked = [](const char* text) {
        const auto path = parse_json_path(text);
        REQUIRE(path);
        Output form(OutputForm::Path);
        form.path = *path;
        return shown({kNode, {11, "n11", "", "gone", false, 0, 0, 0, "", 12}}, form, true);
    };
    CHECK(picked("{.nodes[*].name}") == "n3\nn11\n");
    CHECK(picked("$.nodes[0].note") == "a note\n");
    CHECK(picked(".nodes[-1].id") == "11\n");
    CHECK(picked("{.nodes[?(@.state==\"gone\")].replaced_by}") == "12\n");
    CHECK(picked(".nodes[?(@.running==true)].name") == "n3\n");
    for (const char* nothing : {".nodes[2]", ".nodes[-3]", ".nodes.id", "[*]"})
        CHECK(picked(nothing).empty());
    for (const char* wrong : {"", "{}", "nodes", "..a", "[", "[1", "[x]", "[?(@.a==\"b)]", "{.a"})
        CHECK_FALSE(parse_json_path(wrong));
}

TEST_CASE("a wide table has every field", "[ctl]") {
    const std::vector<GroupView> groups{{16, "shard-0", 2, {1, 2}, {}, {2, 1}, false}};
    CHECK(shown(groups, OutputForm::Wide, true) ==
          "ID  NAME     LEADER  VOTERS  LEARNERS  WANTED  MOVING  VOTERS WANTED  STALE\n"
          "16  shard-0  2       1,2     -         2,1     no      0              no\n");
}

TEST_CASE("a check is one line, or JSON", "[ctl]") {
    const CheckResult result{CheckStatus::Warning, "it takes long", 1.5};
    CHECK(shown(result, OutputForm::Table) == "WARNING - it takes long\n");
    CHECK(shown(result, OutputForm::Json) ==
          "{\n  \"status\": \"WARNING\",\n  \"text\": \"it takes long\",\n"
          "  \"value\": 1.5\n}\n");
}

TEST_CASE("the status of a cluster says what is missing", "[ctl]") {
    ClusterView view{"00ff", 2, "", 64, 3, 1, 0, 0, 3, 3};
    CHECK(shown(view, OutputForm::Table) ==
          "cluster      00ff\n"
          "answered by  node 2\n"
          "ready        yes\n"
          "nodes        3 of 3 running\n"
          "shards       64, 3 copies of each at most\n"
          "features     level 0\n"
          "meta         led by node 1\n"
          "groups       0 without a known leader, 0 moving\n");
    view.not_ready = "cut off";
    view.meta_leader = 0;
    const std::string text = shown(view, OutputForm::Table);
    CHECK(text.find("no: cut off") != std::string::npos);
    CHECK(text.find("no known leader") != std::string::npos);
    CHECK(shown(view, OutputForm::Json).find("\"ready\": false") != std::string::npos);
}

}  // namespace
}  // namespace quorate::ctl
