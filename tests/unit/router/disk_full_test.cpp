// What the leader of a shard answers on a disk that is nearly full.
#include <string>

#include "tests/unit/router/led_shard.h"

namespace quorate::cluster::testing {
namespace {

Attach new_session(std::string_view client, uint32_t expiry_s) {
    Attach body;
    body.client_id = client;
    body.session_expiry_s = expiry_s;
    body.connection = Node::connection(99);
    return body;
}

TEST_CASE("On a disk nearly full what grows is refused at once, under its own number", "[R-3]") {
    LedShard leader;
    const AttachResult session = leader.attach("a");
    leader.ask(subscribe_to(session, "t"));
    const std::string message = flat("t", "m");
    leader.fill(92);
    CHECK(leader.code(leader.ask(new_session("b", 100))) == AnswerCode::LimitExceeded);
    CHECK(leader.code(leader.ask(Enqueue{message, {}, {}})) == AnswerCode::LimitExceeded);
    CHECK(leader.code(leader.ask(EnqueueGroup{"g/t", message, {}})) == AnswerCode::LimitExceeded);
    CHECK(leader.code(leader.ask(subscribe_to(session, "u"))) == AnswerCode::LimitExceeded);
    CHECK(leader.code(leader.ask(OutboxPut{session.session, session.epoch, PacketId(1),
                                           message})) == AnswerCode::LimitExceeded);
    CHECK(leader.state().counts().queued_messages == 0);
    CHECK(leader.state().counts().durable_sessions == 1);
    // The lane goes on without a gap.
    leader.fill(50);
    CHECK(leader.code(leader.ask(Enqueue{message, {}, {}})) == AnswerCode::Applied);
    CHECK(leader.state().counts().queued_messages == 1);
}

TEST_CASE("On a disk nearly full what frees or was accepted before goes through", "[R-5]") {
    LedShard leader;
    const AttachResult session = leader.attach("a");
    leader.ask(subscribe_to(session, "t"));
    const std::string message = flat("t", "m", mqtt::QoS::ExactlyOnce);
    leader.ask(Enqueue{message, {}, {}});
    leader.ask(OutboxPut{session.session, session.epoch, PacketId(7), message});
    leader.fill(92);
    // A PUBLISH that comes again has its PUBREC again.
    CHECK(leader.code(leader.ask(OutboxPut{session.session, session.epoch, PacketId(7),
                                           message})) == AnswerCode::Applied);
    CHECK(leader.code(leader.ask(Release{session.session, session.epoch, PacketId(7)})) ==
          AnswerCode::Applied);
    OutboxSource source;
    source.stream = {ShardId(3), Generation(1), {OutboxTargetKind::Topic, ShardId(0), {}}};
    source.number = OutboxNumber(1);
    CHECK(leader.code(leader.ask(Enqueue{message, source, {}})) == AnswerCode::Applied);
    // The first, what its own outbox held, and what that of another shard did.
    CHECK(leader.state().counts().queued_messages == 3);
    CHECK(leader.code(leader.ask(Ack{
              session.session,
              session.epoch,
              {{MessageNumber(1), AckKind::PubrecOk}, {MessageNumber(1), AckKind::Pubcomp}}})) ==
          AnswerCode::Applied);
    CHECK(leader.state().counts().queued_messages == 2);
    CHECK(leader.code(leader.ask(Unsubscribe{session.session, session.epoch, {"t"}})) ==
          AnswerCode::Applied);
    CHECK(leader.code(leader.ask(Detached{
              session.session, session.epoch, DetachHow::Normal, {}, {}})) == AnswerCode::Applied);
    // It comes back for what it is owed; a session that leaves with its connection may come.
    CHECK(leader.code(leader.ask(new_session("a", 100))) == AnswerCode::Applied);
    CHECK(leader.code(leader.ask(new_session("m", 0))) == AnswerCode::Applied);
}

TEST_CASE("On a disk nearly full a rule goes on until the node stores more", "[R-15]") {
    ForwardAllowance allowance;
    CHECK(allowance.admits(1'000'000));
    CHECK(allowance.admits(10));
    CHECK_FALSE(allowance.admits(1'000'001 + ForwardAllowance::kSlackBytes));
    allowance.reset();
    CHECK(allowance.admits(9'000'000));

    // A node without budgets does not know what it stores.
    LedShard leader;
    const AttachResult rule = leader.attach("a");
    leader.ask(subscribe_to(rule, "t"));
    const std::string message = flat("t", "m");
    leader.ask(Enqueue{message, {}, {}});
    leader.fill(92);
    CHECK(leader.code(leader.ask(Requeue{rule.session, {message}})) == AnswerCode::LimitExceeded);
    Forward forward{rule.session, rule.epoch, {MessageNumber(1)}, {message}};
    CHECK(leader.code(leader.ask(forward)) == AnswerCode::LimitExceeded);
    forward.outputs.clear();
    CHECK(leader.code(leader.ask(forward)) == AnswerCode::Applied);
}

TEST_CASE("What was applied is not refused when it is sent again on a disk nearly full", "[R-3]") {
    LedShard leader;
    const Attach first = new_session("a", 100);
    CHECK(leader.code(leader.ask(first)) == AnswerCode::Applied);
    leader.fill(92);
    CHECK(leader.code(leader.ask_again(first)) == AnswerCode::Duplicate);
    CHECK(leader.code(leader.ask(new_session("b", 100))) == AnswerCode::LimitExceeded);
}

TEST_CASE("Above the second mark nothing is written until space returns") {
    LedShard leader;
    const AttachResult session = leader.attach("a");
    leader.fill(98);
    const uint64_t waiting = leader.ask(subscribe_to(session, "t"));
    const uint64_t behind =
        leader.ask(Detached{session.session, session.epoch, DetachHow::Normal, {}, {}});
    CHECK_FALSE(leader.code(waiting));
    CHECK_FALSE(leader.code(behind));
    leader.fill(95);
    leader.settle();
    CHECK(leader.code(waiting) == AnswerCode::LimitExceeded);
    CHECK(leader.code(behind) == AnswerCode::Applied);
}

TEST_CASE("Streams are refused while too much waits for a retained write that cannot commit",
          "[R-9]") {
    Others others;
    LedShard leader(&others.nodes);
    leader.fill(98);
    const std::string payload(std::size_t{2} << 20U, 'x');
    mqtt::MessageView message;
    message.topic = "t";
    message.payload = payload;
    message.qos = mqtt::QoS::AtLeastOnce;
    message.retain = true;
    std::string encoded;
    mqtt::encode_message(encoded, message);
    const SharedBytes bytes(as_bytes(encoded));
    uint64_t sent = 0;
    bool refused = false;
    while (!refused && sent < 200) {
        WorkerParcel parcel;
        StreamParcel& stream = parcel.streams.emplace_back();
        if (sent == 0) stream.begin = StreamBegin{1, leader.runner().term(), 1};
        stream.items.push_back({1, sent + 1, sent, 0, bytes});
        ++sent;
        leader.node().router.receive(parcel);
        leader.turn();
        for (const auto& mail : leader.node().to_loop) {
            for (const StreamAnswer& answer : mail->stream_answers)
                refused = refused || answer.refused;
        }
    }
    CHECK(sent == 129);  // the first after 256 MiB
}

}  // namespace
}  // namespace quorate::cluster::testing
