#include "proto/mqtt/origin.h"
#include "tests/unit/history/connector_shard.h"

namespace quorate::cluster::testing {
namespace {

TEST_CASE("A Requeue reaches one session, with QoS 1 or more and no retain flag", "[G13]") {
    ConnectorShard shard;
    const SessionId target = shard.attach("target", {100, 1U << 20U}, "t/#");
    const SessionId other = shard.attach("other", {100, 1U << 20U}, "t/#");
    shard.send(Subscribe{target,
                         Epoch(1),
                         {{"low", mqtt::QoS::AtMostOnce}, {"$share/g/s", mqtt::QoS::AtLeastOnce}}});
    mqtt::Message recorded(
        *mqtt::decode_message(flat("t/1", "a", mqtt::QoS::AtMostOnce, true, 30)));
    mqtt::encode_origin(recorded.origin, {5, "device", "ann"});
    std::string first;
    mqtt::encode_message(first, recorded.view());
    shard.send(Requeue{
        target, {first, flat("low", "b"), flat("s", "c"), flat("t", "d", mqtt::QoS::ExactlyOnce)}});
    const std::vector<mqtt::Message> queued = shard.queued(target);
    REQUIRE(queued.size() == 2);
    recorded.qos = mqtt::QoS::AtLeastOnce;
    recorded.retain = false;
    CHECK(queued[0] == recorded);
    CHECK(queued[1].qos == mqtt::QoS::ExactlyOnce);
    CHECK(shard.queued(other).empty());
    CHECK_FALSE(shard.state().requeues(target, "low"));
    CHECK(shard.send(Requeue{SessionId(9), {first}}).code == AnswerCode::NotFound);
}

TEST_CASE("A Requeue takes all or nothing, and leaves half of the queue", "[G13]") {
    ConnectorShard shard;
    const SessionId target = shard.attach("target", {6, 1000, QueuePolicy::DropOldest}, "t");
    const std::string small = flat("t", "m");
    const std::string large = flat("t", std::string(900, 'x'));
    CHECK(shard.send(Requeue{target, {small, small, small, small}}).code ==
          AnswerCode::LimitExceeded);
    CHECK(shard.send(Requeue{target, {flat("t", std::string(1000, 'x'))}}).code ==
          AnswerCode::LimitExceeded);
    CHECK(shard.send(Requeue{target, {large}}).code == AnswerCode::Applied);
    CHECK(shard.state().requeue_room(target).bytes == 0);
    CHECK(shard.send(Requeue{target, {small}}).code == AnswerCode::LimitExceeded);
    CHECK(shard.queued(target).size() == 1);
}

TEST_CASE("Each partition takes only its own topics of a Requeue", "[G13]") {
    ConnectorShard shard;
    std::vector<std::string> messages(20);
    for (std::size_t i = 0; i < messages.size(); ++i)
        messages[i] = flat("t/" + std::to_string(i), "m");
    std::size_t taken = 0;
    for (uint16_t partition = 0; partition < 2; ++partition) {
        const SessionId session = shard.attach(
            std::to_string(partition), {100, 1U << 20U, QueuePolicy::Pace, partition, 2}, "t/#");
        shard.send(Requeue{session, {messages.begin(), messages.end()}});
        CHECK_FALSE(shard.queued(session).empty());
        taken += shard.queued(session).size();
    }
    CHECK(taken == messages.size());
}

TEST_CASE("What a Requeue brings during a retained replay waits, and takes room", "[G13][R-4]") {
    ConnectorShard shard;
    const SessionId target = shard.attach("target", {10, 1U << 20U}, "u");
    SubscriptionRequest request{"t", mqtt::QoS::AtLeastOnce};
    request.replay = true;
    shard.send(Subscribe{target, Epoch(1), {request}});
    shard.send(Requeue{target, {flat("t", "1"), flat("u", "2")}});
    CHECK(shard.queued(target).empty());
    CHECK(shard.state().requeue_room(target).messages == 3);
    shard.detach(target);
    REQUIRE(shard.queued(target).size() == 2);
    CHECK(shard.queued(target)[0].payload == "1");
}

}  // namespace
}  // namespace quorate::cluster::testing
