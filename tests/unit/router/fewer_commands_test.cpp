// Commands that start no entry of their own: deferred ones, and picks that travel with a message.
#include <chrono>
#include <string>

#include "tests/unit/catch.h"
#include "tests/unit/router/led_shard.h"

namespace quorate::cluster::testing {
namespace {

// A shard with one connected durable session, whose window is 10.
struct ShardWithSession : LedShard {
    explicit ShardWithSession(std::string_view filter) : session(attach("c")) {
        ask(subscribe_to(session, filter));
        settle();
    }
    void enqueue(int messages) {
        for (int i = 0; i < messages; ++i)
            ask(Enqueue{flat("t", "m", mqtt::QoS::AtLeastOnce), {}, {}});
    }
    uint64_t acknowledge(uint64_t number, uint8_t delay_ms) {
        return ask(Ack{session.session, session.epoch, {{MessageNumber(number)}}}, delay_ms);
    }
    void publish_to_group(Ticket ticket) {
        const SharedBytes message(as_bytes(flat("t", "m", mqtt::QoS::AtLeastOnce)));
        runner().publish_group(
            {local_port(PortId(0)), {ShardId(0), "g/t"}, ticket, message, std::nullopt});
    }
    [[nodiscard]] uint64_t queued() const {
        const auto queue = state().queue_status(session.session);
        return queue ? queue->messages : 0;
    }
    [[nodiscard]] uint64_t outbox() const { return state().counts(state().now()).outbox; }

    AttachResult session;
};

TEST_CASE("An Ack waits at the leader as long as its token allows", "[G5]") {
    ShardWithSession shard("t");
    shard.enqueue(2);
    const uint64_t asked = shard.acknowledge(1, 50);
    shard.pass(std::chrono::milliseconds(49));
    CHECK_FALSE(shard.code(asked));
    shard.pass(std::chrono::milliseconds(1));
    CHECK(shard.code(asked) == AnswerCode::Applied);
    CHECK(shard.code(shard.acknowledge(2, 0)) == AnswerCode::Applied);
    CHECK(shard.queued() == 0);
}

TEST_CASE("A deferred Ack shares the entry of the next message", "[R-6]") {
    ShardWithSession shard("t");
    shard.enqueue(1);
    const LogIndex before = shard.last_index();
    const uint64_t asked = shard.acknowledge(1, 50);
    shard.enqueue(1);
    CHECK(shard.code(asked) == AnswerCode::Applied);
    CHECK(shard.last_index() == before.next());
}

TEST_CASE("No Ack is deferred while the window is more than half full", "[R-6]") {
    ShardWithSession shard("t");
    shard.enqueue(6);
    CHECK(shard.code(shard.acknowledge(1, 50)) == AnswerCode::Applied);
    CHECK_FALSE(shard.code(shard.acknowledge(2, 50)));
}

TEST_CASE("One entry commits a shared message and its pick, and OutboxDone waits", "[R-5]") {
    ShardWithSession shard("$share/g/t");
    const LogIndex before = shard.last_index();
    shard.publish_to_group(7);
    shard.turn();
    CHECK(shard.last_index() == before.next());
    REQUIRE(shard.taken.size() == 1);
    CHECK(shard.taken[0].receivers == 1);
    CHECK(shard.state().group_queue("g/t").messages == 0);
    for (const auto& parcel : std::exchange(shard.node().to_worker, {}))
        shard.node().router.receive(*parcel);
    shard.settle();
    CHECK(shard.queued() == 1);
    CHECK(shard.outbox() == 1);
    shard.pass(std::chrono::milliseconds(100));
    CHECK(shard.outbox() == 0);
}

TEST_CASE("Early picks keep to a member's room, and the rest follows from the queue", "[G11]") {
    ShardWithSession shard("$share/g/t");
    for (Ticket ticket = 1; ticket <= 12; ++ticket)
        shard.publish_to_group(ticket);
    shard.settle();
    CHECK(shard.taken.size() == 12);
    CHECK(shard.queued() == 10);
    CHECK(shard.state().group_queue("g/t").messages == 2);
    shard.acknowledge(1, 50);
    shard.settle();
    CHECK(shard.queued() == 10);
    CHECK(shard.state().group_queue("g/t").messages == 1);
}

TEST_CASE("A message whose member has left waits in the queue for another", "[R-5]") {
    ShardWithSession shard("$share/g/t");
    const Destination gone = Destination::to_session(ShardId(0), SessionId(99));
    const std::string message = flat("t", "m", mqtt::QoS::AtLeastOnce);
    const uint64_t asked = shard.ask(EnqueueGroup{"g/t", message, {}, false, gone});
    CHECK(std::get<EnqueueGroupResult>(shard.answers[asked].result).number == MessageNumber(1));
    CHECK(shard.queued() == 1);
}

TEST_CASE("A returned message is not picked before its member is known to have left", "[R-5]") {
    ShardWithSession shard("$share/g/t");
    const SharedBytes message(as_bytes(flat("t", "m", mqtt::QoS::AtLeastOnce)));
    GroupPublish returned{local_port(PortId(0)), {ShardId(0), "g/t"}, 0, message, OutboxSource{}};
    returned.source->stream.target.kind = OutboxTargetKind::Group;
    returned.source->number = OutboxNumber(1);
    returned.to_outbox = true;
    shard.runner().publish_group(returned);
    const Destination member = Destination::to_session(ShardId(0), shard.session.session);
    shard.runner().presence({ShardId(0), "g/t", member, false, 0, shard.runner().term()});
    shard.settle();
    CHECK(shard.queued() == 0);
    CHECK(shard.state().group_queue("g/t").messages == 1);
}

TEST_CASE("A full disk refuses a shared message, and its pick uses no room", "[G10]") {
    ShardWithSession shard("$share/g/t");
    shard.fill(92);
    for (Ticket ticket = 1; ticket <= 10; ++ticket)
        shard.publish_to_group(ticket);
    shard.settle();
    REQUIRE(shard.taken.size() == 10);
    CHECK(shard.taken.back().code == mqtt::ReasonCode::QuotaExceeded);
    shard.fill(0);
    shard.publish_to_group(11);
    shard.settle();
    CHECK(shard.queued() == 1);
}

}  // namespace
}  // namespace quorate::cluster::testing
