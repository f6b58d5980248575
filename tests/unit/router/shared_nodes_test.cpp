// The leader of a shared group among other nodes: when one of them ends, when another one leads,
// and when a message is handed over again.
#include <string>
#include <vector>

#include "tests/unit/router/shared_rig.h"

namespace quorate::cluster::testing {
namespace {

constexpr NodeId kOther(2);
constexpr Incarnation kThere = make_incarnation(kOther, 1);
using Texts = std::vector<std::string>;

TEST_CASE("A member whose node has ended is given nothing more, also when it had nothing",
          "[remote][MQTT-4.8.2-3]") {
    Others others;
    others.peers.learn(kOther, kThere, kThere);
    SharedRig setup({}, &others.nodes);
    setup.connection({kThere, LoopId(0), 5, 1});
    setup.connection(1);
    const Incarnation next = make_incarnation(kOther, 2);
    others.peers.learn(kOther, next, next);
    setup.node.turn();
    setup.leader.peers_changed({});
    setup.work();
    setup.publish(0, "a", mqtt::QoS::AtMostOnce);
    setup.publish(0, "b", mqtt::QoS::AtMostOnce);
    CHECK(setup.sent() == Texts{"1:a", "1:b"});
}

TEST_CASE("Among other nodes a group of connections commits QoS 1, and holds none in memory",
          "[remote][R-1]") {
    Others others;
    SharedRig setup({}, &others.nodes);
    setup.connection(1);
    setup.publish(1, "a");
    CHECK(setup.sent().empty());
    CHECK(setup.taken.empty());
    CHECK(setup.proposed == Texts{command_name(EnqueueGroup{})});
    setup.leader.end();
    CHECK(setup.leader.drops().counts.total() == 0);
}

TEST_CASE("QoS 2 that is handed over again reaches a group once, whichever kind it has become",
          "[R-5][MQTT-4.3.3-1]") {
    Others others;
    SharedRig setup({}, &others.nodes);
    const std::string message = flat("t", "m", mqtt::QoS::ExactlyOnce);
    GroupPublish publish;
    publish.group = {ShardId(0), SharedRig::kGroup};
    publish.ticket = 9;
    publish.message = SharedBytes(as_bytes(message));
    OutboxSource source;
    source.stream = {ShardId(3), Generation(1), {OutboxTargetKind::Topic, ShardId(0), {}}};
    source.number = OutboxNumber(1);
    publish.source = source;
    const AttachResult session = setup.node.attach("c", 1);
    const Destination durable = Destination::to_session(ShardId(0), session.session);
    const auto again = [&] {
        setup.leader.publish(publish, setup.node.shard.state());
        CHECK(setup.sent().empty());
        CHECK(setup.node.commands().empty());
        // In a cluster the answer waits for a leadership round, which needs a group.
        CHECK(setup.taken.empty());
        SharedRig standalone;
        standalone.leader.publish(publish, setup.node.shard.state());
        CHECK(standalone.sent().empty());
        REQUIRE(standalone.taken.size() == 1);
        CHECK(standalone.taken.at(0).receivers == 1);
    };
    SECTION("it has connections only, and another leader") {
        setup.connection(1);
        setup.leader.publish(publish, setup.node.shard.state());
        CHECK(setup.sent().empty());
        CHECK(setup.taken.empty());
        setup.node.shard.apply(setup.node.shard.header(),
                               EnqueueGroup{SharedRig::kGroup, message, source}, false);
        CHECK(setup.node.shard.state().group(SharedRig::kGroup)->queued == 1);
        setup.leader.end();
        again();
    }
    SECTION("the last durable member has left") {
        setup.node.member(SharedRig::kFilter, durable, 1);
        setup.node.shard.apply(setup.node.shard.header(),
                               EnqueueGroup{SharedRig::kGroup, message, source}, false);
        setup.connection(1);
        setup.node.member(SharedRig::kFilter, durable, 2, true);
        setup.leader.touch(SharedRig::kGroup);
        setup.work();
        again();
    }
}

}  // namespace
}  // namespace quorate::cluster::testing
