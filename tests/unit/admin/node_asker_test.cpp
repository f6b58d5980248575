#include "broker/admin/node_asker.h"

#include <quorate/v1/inspect.pb.h>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

std::string reported_for(const Error& error) {
    NodeDoor door;
    door.ask = [&](NodeId, const std::string&, const cluster::BrokerReply& reply) { reply(error); };
    return NodeAsker(door).ask({NodeId(1)}, v1::NodeQuestion()).front().bytes.error().message;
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

}  // namespace
}  // namespace quorate::broker
