#include "cluster/worker/worker_nodes.h"

#include "tests/unit/catch.h"
#include "tests/unit/router/node.h"

namespace quorate::cluster::testing {
namespace {

const ShardId kTopics(0);

TEST_CASE("Of what nobody answers a deposed owner is not heard, once a later one is known",
          "[R-0][G5]") {
    Others others;
    Node node({}, &others.nodes);
    WorkerMode& nodes = node.router.strategy();
    CHECK(nodes.hear({kTopics, Term(3)}));
    // By what it has sent.
    CHECK_FALSE(nodes.hear({kTopics, Term(2)}));
    CHECK(nodes.hear({kTopics, Term(3)}));
    // By what it has announced: what it sends may come by another way.
    (void)others.leaders.learn(group_of(kTopics), Term(5), NodeId(2));
    CHECK_FALSE(nodes.hear({kTopics, Term(4)}));
    CHECK(nodes.hear({kTopics, Term(5)}));
}

TEST_CASE("An owner has its table before it asks for its leases, and no SUBACK passes that table",
          "[R-1][R-10]") {
    Others others;
    Node node({}, &others.nodes);
    bool shown = false;
    others.on_asked = [&] {
        DirectoryOp route;
        route.filter = "topic";
        node.directory().change({route}, [&shown] { shown = true; });
        node.show();
    };
    WorkerParcel parcel;
    parcel.streams.push_back({kTopics, LoopId(0), std::nullopt, {}});
    node.router.receive(parcel);
    others.on_asked = {};
    node.show();
    CHECK_FALSE(shown);
    node.turn();
    node.show();
    CHECK(shown);
}

TEST_CASE(
    "A loop reads a retained page of another node after the live messages that came before it",
    "[remote][G4]") {
    Others others;
    const Incarnation owner = make_incarnation(NodeId(2), 1);
    others.peers.learn(NodeId(2), owner, owner);
    Node node({}, &others.nodes);
    mqtt::MessageView message;
    message.topic = "t";
    Outbound& out = node.router.outbound();
    out.loop(LoopId(0)).publishes.add(0, 0, message);
    WorkerParcel parcel;
    parcel.pages.push_back({LoopId(0), {}});
    parcel.pages.push_back({LoopId(0), {}});
    node.router.receive(parcel);
    out.loop(LoopId(0)).publishes.add(0, 0, message);  // later, and read later as it is
    node.turn();
    REQUIRE(node.to_loop.size() == 2);
    CHECK(node.to_loop.at(0)->publishes.count == 1);
    CHECK(node.to_loop.at(0)->retained.empty());
    CHECK(node.to_loop.at(1)->retained.size() == 2);
    CHECK(node.to_loop.at(1)->publishes.count == 1);
}

}  // namespace
}  // namespace quorate::cluster::testing
