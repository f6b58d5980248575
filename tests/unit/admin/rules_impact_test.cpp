#include "broker/admin/rules_impact.h"

#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

TEST_CASE("ended subscriptions of all nodes merge into the first 1,000 in order", "[admin]") {
    NodeDoor door;
    door.running = [] { return std::vector{NodeId(1), NodeId(2), NodeId(3)}; };
    // Node 1 has the odd client IDs and node 2 the even ones; node 3 fails.
    door.ask = [](NodeId node, const std::string&, const cluster::BrokerReply& reply) {
        if (node == NodeId(3)) return reply(Error{ErrorCode::Unavailable, "down"});
        v1::RulesTrialPart part;
        v1::AclReply& counts = *part.mutable_counts();
        for (uint32_t number = 11200 + node.value(); number >= 10000; number -= 2) {
            for (const char* filter : {"b", "a"}) {
                list_ended_subscription(std::to_string(number), "user", filter, counts);
                counts.set_subscriptions_ended(counts.subscriptions_ended() + 1);
            }
        }
        CHECK(counts.subscriptions_size() == 1000);
        counts.set_counted_all(true);
        reply(part.SerializeAsString());
    };
    v1::AclReply merged;
    count_ended_subscriptions(NodeAsker(door), {{"main", ""}}, merged);
    CHECK(merged.subscriptions_ended() == 2406);
    CHECK_FALSE(merged.counted_all());
    REQUIRE(merged.subscriptions_size() == 1000);
    for (int at = 0; at < 1000; ++at) {
        REQUIRE(merged.subscriptions(at).client_id() == std::to_string(10000 + at / 2));
        REQUIRE(merged.subscriptions(at).user() == "user");
        REQUIRE(merged.subscriptions(at).filter() == (at % 2 == 0 ? "a" : "b"));
    }
}

TEST_CASE("long texts of an ended subscription are cut between characters", "[admin]") {
    const std::string emoji = "\xF0\x9F\x98\x80";
    v1::AclReply reply;
    list_ended_subscription(std::string(600, 'c'), std::string(508, 'u') + emoji + "x",
                            std::string(509, 'f') + emoji, reply);
    v1::AclReply parsed;
    REQUIRE(parsed.ParseFromString(reply.SerializeAsString()));
    CHECK(parsed.subscriptions(0).client_id() == std::string(512, 'c'));
    CHECK(parsed.subscriptions(0).user() == std::string(508, 'u') + emoji);
    CHECK(parsed.subscriptions(0).filter() == std::string(509, 'f'));
}

}  // namespace
}  // namespace quorate::broker
