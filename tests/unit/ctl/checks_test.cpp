#include "broker/ctl/checks.h"

#include <quorate/v1/admin.pb.h>

#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

v1::Group group(const std::string& name, uint32_t leader, const std::vector<uint32_t>& voters) {
    v1::Group out;
    out.set_name(name);
    out.set_leader(leader);
    out.mutable_voters()->Add(voters.begin(), voters.end());
    return out;
}

GroupList groups_of(const std::vector<v1::Group>& groups) {
    return {groups.begin(), groups.end()};
}

NodeList running(const std::vector<uint32_t>& nodes) {
    NodeList out;
    for (uint32_t id = 1; id <= 5; ++id) {
        v1::Node& node = *out.Add();
        node.set_id(id);
        node.set_running(std::find(nodes.begin(), nodes.end(), id) != nodes.end());
    }
    return out;
}

TEST_CASE("a check of the quorum says how many more nodes may fail", "[ctl]") {
    const GroupList groups =
        groups_of({group("meta", 1, {1, 2, 3, 4, 5}), group("shard-0", 1, {1, 2, 3}),
                   group("shard-1", 4, {3, 4, 5})});
    struct Case {
        std::vector<uint32_t> nodes;
        CheckStatus status;
        double spare;
        const char* text;
    };
    for (const Case& each : {
             Case{{1, 2, 3, 4, 5}, CheckStatus::Ok, 1, "1 more node may fail"},
             Case{{1, 2, 3, 4},
                  CheckStatus::Warning,
                  0,
                  "no redundancy: group shard-1 can lose its quorum if one node fails"},
             Case{{1, 2, 3},
                  CheckStatus::Critical,
                  -1,
                  "group shard-1 has lost its quorum; if its disks are lost, see "
                  "docs/disaster-recovery.md"},
         }) {
        const CheckResult result = check_quorum(groups, running(each.nodes), Bounds{1, 0});
        CHECK(result.status == each.status);
        CHECK(result.value == each.spare);
        CHECK(result.text == each.text);
    }
    // Who has one copy on purpose says so.
    CHECK(check_quorum(groups_of({group("meta", 1, {1})}), running({1}), Bounds{0, 0}).status ==
          CheckStatus::Ok);
    CHECK(check_quorum({}, running({1}), Bounds{1, 0}).status == CheckStatus::Unknown);
}

TEST_CASE("a check of the quorum names each zone whose loss would cost one", "[ctl][zones]") {
    const auto checked = [](std::string_view zones, const GroupList& groups, double warn = 1) {
        NodeList nodes = running({1, 2, 3, 4, 5});
        for (v1::Node& node : nodes) {
            node.set_name(std::to_string(node.id()));
            if (zones[node.id() - 1] != '-') node.set_zone(std::string(1, zones[node.id() - 1]));
        }
        const CheckResult result = check_quorum(groups, nodes, Bounds{warn, 0});
        return to_string(result.status) + result.text.substr(result.text.find(';'));
    };
    const GroupList two =
        groups_of({group("shard-0", 1, {1, 2, 3}), group("shard-1", 1, {3, 4, 5})});
    CHECK(checked("abcab", two) == "OK; any one zone may fail");
    CHECK(checked("abc-b", two) == "OK; any one zone may fail; without a zone: 4");
    CHECK(checked("aabcc", two) ==
          "WARNING; a quorum is lost with zone a (1 group) or c (1 group)");
    CHECK(checked("aabcc", two, 0).starts_with("OK; a quorum is lost"));
    // Nothing could be placed better.
    CHECK(checked("aaaab", two) == "OK; a quorum is lost with zone a (2 groups)");
}

TEST_CASE("a replica that has stopped on a running node is no spare voter", "[ctl]") {
    const GroupList groups = groups_of({group("shard-0", 1, {1, 2, 3})});
    const auto left = without_stopped(groups, {{groups[0].id(), 2}});
    CHECK(check_quorum(left, running({1, 2, 3}), Bounds{1, 0}).status == CheckStatus::Warning);
    CHECK(check_quorum(left, running({1, 2}), Bounds{1, 0}).status == CheckStatus::Critical);
}

TEST_CASE("a check of leaders counts the groups without one", "[ctl]") {
    const v1::Group led = group("meta", 1, {1});
    const v1::Group lost = group("shard-4", 0, {1});
    CHECK(check_leader(groups_of({led, led}), Bounds{1, 1}).text == "all 2 groups have a leader");
    const CheckResult one = check_leader(groups_of({led, lost}), Bounds{1, 2});
    CHECK(one.status == CheckStatus::Warning);
    CHECK(one.text == "1 group without a known leader, including shard-4");
    CHECK(check_leader(groups_of({lost, lost}), Bounds{1, 2}).status == CheckStatus::Critical);
}

TEST_CASE("a check of replicas counts working voters against what a group should have", "[ctl]") {
    v1::Group shard = group("shard-0", 1, {1, 2, 3});
    shard.set_id(16);
    *shard.mutable_wanted() = shard.voters();
    const auto all = running({1, 2, 3, 4, 5});
    const Bounds bounds{1, 1};
    const std::set<std::pair<uint32_t, uint32_t>> three{{16, 1}, {16, 2}, {16, 3}};
    CHECK(check_replicas(groups_of({shard}), all, three, bounds).status == CheckStatus::Ok);
    // A replica has stopped on a node that runs; one that does not vote yet is no substitute.
    const CheckResult stopped =
        check_replicas(groups_of({shard}), all, {{16, 1}, {16, 2}, {16, 4}}, bounds);
    CHECK(stopped.status == CheckStatus::Critical);
    CHECK(stopped.text == "1 of 1 groups lack replicas: shard-0 has 2 of 3");
    // A dead member counts although it holds nothing, and one that has left does not.
    auto four = running({1, 2, 3, 4});
    CHECK(check_replicas(groups_of({shard}), four, three, bounds).status == CheckStatus::Critical);
    four[4].set_state("gone");
    CHECK(check_replicas(groups_of({shard}), four, three, bounds).status == CheckStatus::Ok);
    // The replication factor asks for more than has been planned so far.
    shard.set_voters_wanted(5);
    CHECK(check_replicas(groups_of({shard}), all, three, bounds).status == CheckStatus::Critical);
}

TEST_CASE("a check names the unreachable members, and is not OK on a stale view", "[ctl]") {
    auto nodes = running({1, 2, 3, 4});
    nodes[4].set_name("n5");
    const CheckResult fresh = with_evidence({CheckStatus::Ok, "fine", 0}, nodes);
    CHECK(fresh.status == CheckStatus::Ok);
    CHECK(fresh.text == "fine; unreachable: n5");
    nodes[0].set_stale(true);
    CHECK(with_evidence({CheckStatus::Ok, "", 0}, nodes).status == CheckStatus::Unknown);
    CHECK(with_evidence({CheckStatus::Critical, "", 0}, nodes).status == CheckStatus::Critical);
}

TEST_CASE("a check of the connection judges how long the answer took", "[ctl]") {
    const auto status = [](int ms) {
        return check_connection(std::chrono::milliseconds(ms), Bounds{1, 5}).status;
    };
    CHECK(status(999) == CheckStatus::Ok);
    CHECK(status(1000) == CheckStatus::Warning);
    CHECK(status(5000) == CheckStatus::Critical);
}

TEST_CASE("bounds are those of the check unless something is said", "[ctl]") {
    Request request;
    CHECK(bounds_of(request, {1, 0}).warn == 1);
    CHECK(bounds_of(request, {1, 0}).critical == 0);
    request.warn = 0;
    CHECK(bounds_of(request, {1, 0}).warn == 0);
}

TEST_CASE("a check is one line, or JSON", "[ctl]") {
    const CheckResult result{CheckStatus::Warning, "it takes long", 1.5};
    CHECK(shown(result, OutputForm::Table) == "WARNING - it takes long\n");
    CHECK(shown(result, OutputForm::Json) ==
          "{\n  \"status\": \"WARNING\",\n  \"text\": \"it takes long\",\n"
          "  \"value\": 1.5\n}\n");
}

}  // namespace
}  // namespace quorate::ctl
