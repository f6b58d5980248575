// Messages of shared groups at a member's loop, from a leader on another node.
#include "tests/unit/router/two_nodes.h"

namespace quorate::cluster::testing {
namespace {

// A shared group's leader at `b` and a member at `a`.
struct Shared {
    void send(uint64_t number, uint64_t ticket, uint64_t term = 1) {
        SharedDelivery delivery;
        delivery.connection = {a.incarnation, LoopId(0), 1, 1};
        delivery.ticket = ticket;
        delivery.shard = kShard;
        delivery.qos = mqtt::QoS::ExactlyOnce;
        std::string bytes;
        mqtt::MessageView message;
        message.topic = "t";
        mqtt::encode_message(bytes, message);
        delivery.message = SharedBytes(as_bytes(bytes));
        delivery.term = Term(term);
        delivery.number = number;
        delivery.source = source;
        b.worker->at(delivery.connection).shared.push_back(delivery);
        b.worker->flush();
        deliver(b, a);
        a.loop->receive();
        a.loop->flush();
    }
    void ack(uint64_t ticket, SharedAck::Kind kind) {
        a.loop->shared_ack({kShard, ticket, kind, {}});
        a.loop->flush();
    }
    // What reached the leader's worker, as "ticket@term kind".
    std::vector<std::string> acks() {
        deliver(a, b);
        std::vector<std::string> out;
        for (const auto& parcel : std::exchange(b.to_worker[kGroup.value() % 2], {})) {
            for (const SharedAck& each : parcel->shared_acks)
                out.push_back(std::to_string(each.ticket) + "@" +
                              std::to_string(each.term.value()) + " " +
                              std::to_string(static_cast<int>(each.kind)));
        }
        return out;
    }
    Shared() { a.leaders.learn(kGroup, Term(1), NodeId(2)); }
    TestNode a{1};
    TestNode b{2};
    std::optional<OutboxSource> source;  // of what is sent
};

TEST_CASE("A member gets a message once, and what became of it is told as often as it is asked",
          "[remote][R-5]") {
    Shared setup;
    setup.send(1, 71);
    setup.send(1, 71);
    REQUIRE(setup.a.sink.shared.size() == 1);
    CHECK(setup.acks().empty());
    setup.ack(setup.a.sink.shared.at(0), SharedAck::Kind::Settled);
    CHECK(setup.acks() == std::vector<std::string>{"71@1 0"});
    setup.send(1, 71);
    CHECK(setup.a.sink.shared.size() == 1);
    CHECK(setup.acks() == std::vector<std::string>{"71@1 0"});
}

TEST_CASE("A member's answer to an earlier leader is not told to a later one", "[remote][R-0]") {
    Shared setup;
    setup.send(1, 71);
    setup.send(1, 71, 2);
    REQUIRE(setup.a.sink.shared.size() == 2);
    CHECK(setup.a.sink.shared.at(0) != setup.a.sink.shared.at(1));
    setup.ack(setup.a.sink.shared.at(0), SharedAck::Kind::Settled);
    CHECK(setup.acks().empty());
    setup.send(2, 72, 1);
    CHECK(setup.a.sink.shared.size() == 2);
    setup.ack(setup.a.sink.shared.at(1), SharedAck::Kind::UnackedQos1);
    CHECK(setup.acks() == std::vector<std::string>{"71@2 2"});
}

TEST_CASE("A member of QoS 0 does not get a picked message again from the next leader",
          "[remote][R-5]") {
    Shared setup;
    const auto send = [&](uint64_t entry, uint64_t term) {
        const OutboxTarget node{OutboxTargetKind::Node, ShardId(), setup.a.incarnation};
        setup.source = OutboxSource{{kShard, Generation(1), node}, OutboxNumber(entry), {}, {}};
        setup.send(0, 0, term);
        return setup.a.sink.shared.size();
    };
    CHECK(send(1, 1) == 1);
    CHECK(send(2, 1) == 2);
    CHECK(send(1, 2) == 2);
    CHECK(send(2, 2) == 2);
    CHECK(send(3, 2) == 3);
}

TEST_CASE("A member that had no room is not waited for when that is told a second time",
          "[remote][R-9]") {
    Shared setup;
    setup.send(1, 71);
    setup.ack(setup.a.sink.shared.at(0), SharedAck::Kind::NoRoom);
    CHECK(setup.acks() == std::vector<std::string>{"71@1 4"});
    setup.send(1, 71);
    CHECK(setup.acks() == std::vector<std::string>{"71@1 1"});
}

}  // namespace
}  // namespace quorate::cluster::testing
