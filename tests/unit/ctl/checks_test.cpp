#include "broker/ctl/checks.h"

#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

GroupView group(const std::string& name, uint32_t leader, std::vector<uint32_t> voters) {
    GroupView out;
    out.name = name;
    out.leader = leader;
    out.voters = std::move(voters);
    return out;
}

std::vector<NodeView> running(const std::vector<uint32_t>& nodes) {
    std::vector<NodeView> out(5);
    for (uint32_t i = 0; i < 5; ++i) {
        out[i].id = i + 1;
        out[i].running = std::find(nodes.begin(), nodes.end(), i + 1) != nodes.end();
    }
    return out;
}

TEST_CASE("a check of the quorum says how many more nodes may fail", "[ctl]") {
    const std::vector<GroupView> groups{group("meta", 1, {1, 2, 3, 4, 5}),
                                        group("shard-0", 1, {1, 2, 3}),
                                        group("shard-1", 4, {3, 4, 5})};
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
                  "the next node that fails may stop shard-1"},
             Case{{1, 2, 3}, CheckStatus::Critical, -1, "shard-1 has no majority that runs"},
         }) {
        const CheckResult result = check_quorum(groups, running(each.nodes), Bounds{1, 0});
        CHECK(result.status == each.status);
        CHECK(result.value == each.spare);
        CHECK(result.text == each.text);
    }
    // Who has one copy on purpose says so.
    CHECK(check_quorum({group("meta", 1, {1})}, running({1}), Bounds{0, 0}).status ==
          CheckStatus::Ok);
    CHECK(check_quorum({}, running({1}), Bounds{1, 0}).status == CheckStatus::Unknown);
}

TEST_CASE("a replica that has stopped on a running node is no spare voter", "[ctl]") {
    const std::vector<GroupView> groups{group("shard-0", 1, {1, 2, 3})};
    const auto left = without_stopped(groups, {{groups[0].id, 2}});
    CHECK(check_quorum(left, running({1, 2, 3}), Bounds{1, 0}).status == CheckStatus::Warning);
    CHECK(check_quorum(left, running({1, 2}), Bounds{1, 0}).status == CheckStatus::Critical);
}

TEST_CASE("a check of leaders counts the groups without one", "[ctl]") {
    const GroupView led = group("meta", 1, {1});
    const GroupView lost = group("shard-4", 0, {1});
    CHECK(check_leader({led, led}, Bounds{1, 1}).text == "all 2 groups are led");
    const CheckResult one = check_leader({led, lost}, Bounds{1, 2});
    CHECK(one.status == CheckStatus::Warning);
    CHECK(one.text == "1 group without a known leader, shard-4 among them");
    CHECK(check_leader({lost, lost}, Bounds{1, 2}).status == CheckStatus::Critical);
}

TEST_CASE("a check of replicas counts working voters against what a group should have", "[ctl]") {
    GroupView shard = group("shard-0", 1, {1, 2, 3});
    shard.id = 16;
    shard.wanted = shard.voters;
    const auto all = running({1, 2, 3, 4, 5});
    const Bounds bounds{1, 1};
    const std::set<std::pair<uint32_t, uint32_t>> three{{16, 1}, {16, 2}, {16, 3}};
    CHECK(check_replicas({shard}, all, three, bounds).status == CheckStatus::Ok);
    // A replica has stopped on a node that runs; one that does not vote yet is no substitute.
    const CheckResult stopped = check_replicas({shard}, all, {{16, 1}, {16, 2}, {16, 4}}, bounds);
    CHECK(stopped.status == CheckStatus::Critical);
    CHECK(stopped.text == "1 of 1 groups lack replicas: shard-0 has 2 of 3");
    // A dead member counts although it holds nothing, and one that has left does not.
    auto four = running({1, 2, 3, 4});
    CHECK(check_replicas({shard}, four, three, bounds).status == CheckStatus::Critical);
    four.back().state = "gone";
    CHECK(check_replicas({shard}, four, three, bounds).status == CheckStatus::Ok);
    // The replication factor asks for more than has been planned so far.
    shard.voters_wanted = 5;
    CHECK(check_replicas({shard}, all, three, bounds).status == CheckStatus::Critical);
}

TEST_CASE("a check names the unreachable members, and is not OK on a stale view", "[ctl]") {
    auto nodes = running({1, 2, 3, 4});
    nodes.back().name = "n5";
    const CheckResult fresh = with_evidence({CheckStatus::Ok, "fine", 0}, nodes);
    CHECK(fresh.status == CheckStatus::Ok);
    CHECK(fresh.text == "fine; unreachable: n5");
    nodes.front().stale = true;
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
    request.verb = Verb::CheckQuorum;
    CHECK(bounds_of(request).warn == 1);
    CHECK(bounds_of(request).critical == 0);
    request.warn = 0;
    CHECK(bounds_of(request).warn == 0);
}

}  // namespace
}  // namespace quorate::ctl
