#include "cluster/worker/publish/transfer_drain.h"

#include <string>
#include <vector>

#include "tests/unit/router/two_nodes.h"

namespace quorate::cluster::testing {
namespace {

using Step = TransferNotice::Step;

class SteppedClock final : public Clock {
  public:
    [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
    [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }
    std::chrono::nanoseconds time{0};
};

// Node 1 leads kShard and drains it. The loop of node 2 publishes there.
struct Draining {
    Draining() {
        leader.peers.learn(NodeId(2), other.incarnation, other.incarnation);
        for (TestNode* node : {&leader, &other})
            node->leaders.learn(kGroup, Term(1), NodeId(1));
        other.loop->receive();
        for (int n = 0; shard_of_topic(topic, kLayout) != kShard; ++n)
            topic = std::to_string(n);
    }

    // The leader's turn. True when the transfer may begin.
    bool turn(bool passed_on = true) {
        const bool ready = drain.advance(kShard, passed_on);
        send();
        return ready;
    }
    void send() {
        if (drain.after_flush()) leader.worker->flush();
        deliver(leader, other);
    }
    // What the threads of both nodes acknowledge reaches the drain; the test plays the workers.
    void acknowledge(TestNode& node) {
        node.loop->receive();
        node.loop->flush();
        if (&node == &other) deliver(other, leader);
        const PortRef from{&node == &other ? other.incarnation : Incarnation(), PortId(1)};
        for (TestNode* at : {&leader, &node}) {
            for (auto& parcels : at->to_worker) {
                for (const auto& parcel : parcels) {
                    for (const TransferAck& ack : std::exchange(parcel->transfer_acks, {}))
                        drain.on_ack(parcel->from, ack);
                    if (at != &node) continue;
                    for (const TransferNotice& notice : std::exchange(parcel->transfer_notices, {}))
                        drain.on_ack(from, {kShard, notice.round, 2});
                }
            }
        }
    }
    [[nodiscard]] bool publish() const {
        mqtt::MessageView message;
        message.topic = topic;
        return other.loop->publish_to_owner(0, message, false);
    }

    TestNode leader{1};
    TestNode other{2};
    SteppedClock clock;
    OtherNodes nodes{NodeId(1), leader.leaders, leader, leader.peers, leader.leases, clock};
    TransferDrain drain{*leader.worker, nodes};
    std::string topic = "t";
};

}  // namespace

TEST_CASE("A transfer begins after three steps that every thread has acknowledged", "[transfer]") {
    Draining setup;
    setup.drain.begin(kShard, Term(1));
    setup.send();
    for (const Step step : {Step::PausePublishes, Step::PauseLive, Step::Confirm}) {
        setup.acknowledge(setup.leader);
        CHECK_FALSE(setup.turn());
        setup.acknowledge(setup.other);
        if (step == Step::PausePublishes) CHECK_FALSE(setup.turn(false));
        CHECK(setup.turn() == (step == Step::Confirm));
    }
}

TEST_CASE("A loop refuses publishes for a draining shard until its next leader is known",
          "[transfer]") {
    Draining setup;
    CHECK(setup.publish());
    setup.drain.begin(kShard, Term(1));
    setup.send();
    setup.acknowledge(setup.other);
    CHECK_FALSE(setup.publish());
    CHECK(setup.other.loop->transferring(setup.topic));
    setup.other.leaders.again(NodeId(1));
    setup.other.loop->receive();
    CHECK_FALSE(setup.publish());
    setup.other.leaders.learn(kGroup, Term(2), NodeId(2));
    setup.other.loop->receive();
    CHECK(setup.publish());
    CHECK(setup.other.exchange_.lost() == 0);
}

TEST_CASE("A transfer that is given up lets the loops go on", "[transfer]") {
    Draining setup;
    setup.drain.begin(kShard, Term(1));
    setup.send();
    setup.acknowledge(setup.other);
    setup.drain.cancel(kShard);
    setup.send();
    setup.other.loop->receive();
    CHECK(setup.publish());
}

TEST_CASE("A silent node delays a transfer by one step's wait only", "[transfer]") {
    Draining setup;
    setup.drain.begin(kShard, Term(1));
    setup.send();
    setup.acknowledge(setup.leader);
    CHECK_FALSE(setup.turn());
    setup.clock.time += TransferDrain::kStepWait;
    CHECK_FALSE(setup.turn());
    setup.acknowledge(setup.leader);
    CHECK_FALSE(setup.turn());
    setup.acknowledge(setup.leader);
    CHECK(setup.turn());
}

TEST_CASE("QoS 0 for a shard without a known leader is counted as lost", "[transfer]") {
    Draining setup;
    CHECK(setup.publish());
    setup.other.leaders.resigned(kGroup, NodeId(1));
    setup.other.loop->flush();
    CHECK(setup.other.exchange_.lost() == 1);
}

}  // namespace quorate::cluster::testing
