#include "broker/admin/node_asker.h"

#include "broker/inspect/requests.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

std::string reported_for(const Error& error) {
    NodeDoor door;
    door.ask = [&](NodeId, const std::string&, const cluster::BrokerReply& reply) { reply(error); };
    return NodeAsker(door).ask_one<requests::ReportFigures>(NodeId(1), {}).error().message;
}

TEST_CASE("a failed call to a node is reported without gRPC's wording", "[admin]") {
    const std::string refused =
        "failed to connect to all addresses; last error: UNKNOWN: ipv4:127.0.0.1:7400: Failed to "
        "connect to remote host: Connection refused";
    CHECK(reported_for({ErrorCode::Unavailable, refused}) ==
          "cannot connect to the node: Connection refused");
    CHECK(reported_for({ErrorCode::Unavailable, "failed to connect to all addresses"}) ==
          "cannot connect to the node");
    CHECK(reported_for({ErrorCode::Unavailable, "Deadline Exceeded"}) == "the request timed out");
    CHECK(reported_for({ErrorCode::Unavailable, "no quorum"}) == "no quorum");
    CHECK(reported_for({ErrorCode::NotFound, refused}) == refused);
}

TEST_CASE("members that are down, refuse or garble are missing, and are asked only once",
          "[admin]") {
    std::vector<cluster::NodeSummary> members(4);
    for (uint32_t at = 0; at < members.size(); ++at) {
        members[at].node = NodeId(at + 1);
        members[at].name = "n" + std::to_string(at + 1);
        if (at > 0) members[at].running = Incarnation(1);
    }
    int questions = 0;
    NodeDoor door;
    door.ask = [&](NodeId node, const std::string&, const cluster::BrokerReply& reply) {
        ++questions;
        if (node == NodeId(2)) return reply(Error{ErrorCode::NotFound, "no"});
        reply(std::string(node == NodeId(3) ? "\xff" : ""));
    };
    CHECK(Respondents(members).failure.ok());
    auto answers = NodeAsker(door).ask<requests::ShowNode>(members, {});
    CHECK(answers.failure.error().message == "node 2: no");
    CHECK(NodeAsker(door).ask_further<requests::ShowNode>(answers, {}).contains(NodeId(4)));
    CHECK(questions == 4);
    v1::NodeShowReply reply;
    answers.merge_into(reply);
    answers.name_missing(*reply.mutable_missing());
    REQUIRE(reply.missing_size() == 3);
    CHECK(reply.missing(0).why() == "n1 is not running");
    CHECK(reply.missing(2).why() == "the node sent an invalid response");
}

}  // namespace
}  // namespace quorate::broker
