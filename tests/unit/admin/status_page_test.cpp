#include "broker/admin/status_page.h"

#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("the status says who runs and who leads, and keeps notes to itself", "[admin]") {
    CHECK(status_json("1.2", "n1", {false, "starting"}, std::nullopt) ==
          R"({"version":"1.2","name":"n1","ready":false,"reason":"starting","cluster":null})"
          "\n");
    cluster::ClusterSummary cluster;
    cluster.cluster_id = 0xAB;
    cluster.self = NodeId(2);
    cluster::NodeSummary node;
    node.node = NodeId(2);
    node.name = "n2";
    node.note = "secret";
    node.running = Incarnation(7);
    node.replicas = 3;
    cluster.nodes = {node};
    cluster.groups = {{GroupId(16), "shard-0", NodeId(2), {NodeId(2), NodeId(1)}, {}, {}, false}};
    CHECK(status_json("1.2", "n2", {true, ""}, cluster) ==
          R"({"version":"1.2","name":"n2","ready":true,"reason":"","cluster":{)"
          R"("id":"00000000000000ab","answered_by":2,)"
          R"("nodes":[{"id":2,"name":"n2","state":"active","running":true,"replicas":3,"leads":0,)"
          R"("unreachable":false}],)"
          R"("groups":[{"name":"shard-0","leader":2,"voters":[2,1],"learners":[],"moving":false}],)"
          R"("stale":false}})"
          "\n");
}

TEST_CASE("the page is the file of HTML and names nothing outside of the server", "[admin]") {
    const std::string_view page = status_html();
    CHECK(page.starts_with("<!doctype html>"));
    CHECK(page.ends_with("</html>\n"));
    CHECK(page.find("//") == page.find("// Name,"));
    CHECK(page.find("://") == std::string_view::npos);
}

}  // namespace quorate::broker
