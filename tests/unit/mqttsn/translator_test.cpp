#include <string>

#include "tests/unit/catch.h"
#include "tests/unit/mqttsn/scene.h"

namespace quorate::broker::mqttsn::test {

TEST_CASE_METHOD(Scene, "the will is prompted for, also when the client repeats itself") {
    const Message topic{.type = WillTopic, .flags = kQos1 | kRetain, .data = "w"};
    for (const char* payload : {"gone", "gone", "other"}) {
        ask(connect_with(kWill), WillTopicReq);
        ask(topic, WillMsgReq);
        ask({.type = WillMsg, .data = payload}, Connack);
        CHECK(shard.will.value_or(GatewayWill{}).payload == payload);
    }
    CHECK(shard.attaches == 1);
    CHECK(shard.will.value_or(GatewayWill{}).retain);

    fall_asleep();
    ask(connect_with(kWill), WillTopicReq);
    ask({.type = WillTopic}, Connack);
    CHECK_FALSE(shard.will.has_value());
}

TEST_CASE_METHOD(Scene, "an unanswered prompt is not repeated, and its state is freed") {
    ask(connect_with(kWill), WillTopicReq);
    for (int second = 0; second < 11; ++second)
        pass(LoopTime(1'000));
    CHECK(sent.empty());
    CHECK_FALSE(connected());
}

TEST_CASE_METHOD(Scene, "a late CONNECT cleans nothing, and a later one starts again") {
    connect(kCleanSession);
    const uint16_t id = subscribe("a/b");
    connect(kCleanSession);
    CHECK(shard.filters.size() == 1);
    pass(settings.retry);
    connect(kCleanSession);
    CHECK(shard.filters.empty());
    CHECK(shard.losses == 1);
    CHECK(subscribe("other") != id);
    ask({.type = Publish, .topic_id = id}, Puback, ReturnCode::InvalidTopicId);
}

TEST_CASE_METHOD(Scene, "a topic ID is told only when it is stored") {
    settings.topics_max = 1;
    connect();
    const Message request{.type = Register, .message_id = 1, .data = "a/b"};
    receive(request);
    receive(request);
    CHECK(sent.empty());
    commit();
    const uint16_t id = hear(Regack).topic_id;
    CHECK(shard.topics.at(id) == "a/b");
    CHECK(ask(request, Regack).topic_id == id);
    ask({.type = Register, .message_id = 2, .data = "full"}, Regack, ReturnCode::NotSupported);
    ask({.type = Register, .message_id = 3, .data = "a/#"}, Regack, ReturnCode::NotSupported);
    CHECK(exceeded.size() == 1);
}

TEST_CASE_METHOD(Scene, "a topic ID of unknown fate ends the connection") {
    connect();
    shard.store_result = StoreResult::Unknown;
    ask({.type = Register, .message_id = 1, .data = "a/b"}, Disconnect);
}

TEST_CASE_METHOD(Scene, "a refusal is never acknowledged as accepted") {
    shard.verdict = mqtt::ReasonCode::ServerBusy;
    ask(connect_with(0), Connack, ReturnCode::Congestion);
    shard.verdict = mqtt::ReasonCode::Success;
    connect();
    shard.verdict = mqtt::ReasonCode::NotAuthorized;
    ask(predefined(kQos1, 1, "x"), Puback, ReturnCode::NotSupported);
    ask(predefined(kQos2, 2, "x"), Puback, ReturnCode::NotSupported);
    ask({.type = Subscribe, .message_id = 3, .data = "#"}, Suback, ReturnCode::NotSupported);
    shard.verdict = mqtt::ReasonCode::QuotaExceeded;
    say(predefined(kQos1, 4, "x"));
    say(predefined(kQos2, 7, "x"));
    CHECK(sent.empty());  // some clients take every PUBACK for a success
    CHECK(refused.back() == "mqttsn_publish_unanswered");
    ask({.type = Subscribe, .message_id = 8, .data = "#"}, Suback, ReturnCode::Congestion);
    shard.verdict = mqtt::ReasonCode::UnspecifiedError;
    say({.type = Unsubscribe, .message_id = 5, .data = "#"});
    CHECK(sent.empty());
    shard.verdict = mqtt::ReasonCode::Success;
    ask(predefined(kQos2, 2, "x"), Puback, ReturnCode::NotSupported);
    channels.limits.retain_available = false;
    ask(predefined(kQos1 | kRetain, 6, "x"), Puback, ReturnCode::NotSupported);
    CHECK(shard.published.empty());
    ask(predefined(kQos2 | kDup, 7, "x"), Pubrec);
}

TEST_CASE_METHOD(Scene, "copies of QoS 2 are absorbed in every phase, also after a sleep") {
    connect();
    const Message message = predefined(kQos2, 0, "x");
    receive(message);
    ask(message, Pubrec);
    ask(message, Pubrec);
    fall_asleep();
    connect();
    ask(message, Pubrec);
    ask({.type = Pubrel}, Pubcomp);
    say(message);
    CHECK(sent.empty());
    CHECK(shard.published.size() == 1);
    ask(predefined(kQos2, 0, "another"), Pubrec);
    CHECK(shard.published.size() == 2);
}

TEST_CASE_METHOD(Scene, "QoS 2 that looks like a completed message is published or unanswered") {
    const auto exchange = [this](uint8_t flags) {
        const std::size_t before = shard.published.size();
        ask(predefined(flags, 1, "x"), Pubrec);
        ask({.type = Pubrel, .message_id = 1}, Pubcomp);
        CHECK(shard.published.size() == before + 1);
    };
    connect();
    exchange(kQos2);
    fall_asleep();
    connect();  // it counts from 1 again
    exchange(kQos2);
    say(predefined(kQos2, 1, "x"));
    CHECK(sent.empty());
    pass(settings.retry);
    exchange(kQos2 | kDup);
    exchange(kQos2);  // it is known to use one ID
    say(predefined(kQos2 | kDup, 1, "x"));
    CHECK(sent.empty());
}

TEST_CASE_METHOD(Scene, "a late copy of QoS 2 is absorbed after congestion made it repeat") {
    connect();
    shard.verdict = mqtt::ReasonCode::QuotaExceeded;
    say(predefined(kQos2, 1, "x"));
    shard.verdict = mqtt::ReasonCode::Success;
    ask(predefined(kQos2 | kDup, 1, "x"), Pubrec);
    ask({.type = Pubrel, .message_id = 1}, Pubcomp);
    say(predefined(kQos2, 1, "x"));
    CHECK(sent.empty());
    CHECK(shard.published.size() == 1);
}

TEST_CASE_METHOD(Scene, "every acknowledged QoS 1 message is published, whatever its ID") {
    connect();
    ask(predefined(kQos1, 1, "x"), Puback);
    ask(predefined(kQos1, 1, "x"), Puback);
    ask(predefined(kQos1, 2, "y"), Puback);
    ask(predefined(kQos1, 1, "x"), Puback);
    CHECK(shard.published.size() == 4);
}

TEST_CASE_METHOD(Scene, "a late SUBSCRIBE does not undo an UNSUBSCRIBE") {
    connect();
    CHECK(subscribe("a/+") == 0);
    ask({.type = Unsubscribe, .message_id = 901, .data = "a/+"}, Unsuback);
    subscribe("a/+");
    CHECK(shard.filters.empty());
}

TEST_CASE_METHOD(Scene, "a message is sent again after its topic ID was rejected") {
    connect();
    enqueue("a/b", "x");
    answer(hear(Register), Regack);
    answer(hear(Publish), Puback, ReturnCode::InvalidTopicId);
    CHECK(shard.queue.size() == 1);
    answer(hear(Register), Regack);
    const Message again = hear(Publish);
    CHECK(again.has(kDup));
    answer(again, Puback);
    CHECK(shard.queue.empty());

    offer("a/b", "live");
    answer(hear(Publish), Puback, ReturnCode::InvalidTopicId);
    answer(hear(Register), Regack);
    CHECK(std::string(hear(Publish).data) == "live");
}

TEST_CASE_METHOD(Scene, "predefined and short topics need no REGISTER unless they are rejected") {
    connect();
    offer("ab", "x");
    CHECK(hear(Publish).topic_id == id_of_bytes("ab"));
    enqueue("pre/defined", "x");
    const Message message = hear(Publish);
    CHECK((message.topic_type() == TopicType::Predefined && message.topic_id == 7));
    answer(message, Puback, ReturnCode::InvalidTopicId);
    CHECK(std::string(hear(Register).data) == "pre/defined");
}

TEST_CASE_METHOD(Scene, "after a fail-over the client is told its IDs again") {
    connect();
    const uint16_t asked = subscribe("asked");
    enqueue("offered", "x");
    const uint16_t offered = hear(Register).topic_id;
    crash();
    connect();
    const Message again = hear(Register);
    CHECK(again.topic_id == offered);
    answer(again, Regack);
    answer(hear(Publish), Puback);
    enqueue("asked", "y");
    answer(hear(Register), Regack);
    CHECK(hear(Publish).topic_id == asked);
}

TEST_CASE_METHOD(Scene, "what cannot be delivered does not block the queue") {
    settings.message_bytes_max = 20;
    settings.topics_max = 1;
    connect();
    enqueue("ab", std::string(14, 'x'), QoS::ExactlyOnce);
    enqueue(std::string(15, 't'), "x");
    enqueue("unwanted", "x");
    answer(hear(Register), Regack, ReturnCode::NotSupported);
    enqueue("no/id", "x");
    enqueue("ab", std::string(13, 'x'));
    CHECK(hear(Publish).data.size() == 13);
    CHECK((discarded == std::vector{Discard::TooLarge, Discard::TooLarge, Discard::Rejected,
                                    Discard::NoTopicId}));
}

TEST_CASE_METHOD(Scene, "a client that does not acknowledge is lost, and its message kept") {
    connect();
    enqueue("ab", "x");
    CHECK_FALSE(hear(Publish).has(kDup));
    for (uint32_t retry = 0; retry < settings.retries; ++retry) {
        pass(settings.retry);
        CHECK(hear(Publish).has(kDup));
        if (retry >= 2) hear(Pingreq);
    }
    pass(settings.retry);
    hear(Disconnect);
    CHECK(shard.losses == 1);
    CHECK(shard.queue.size() == 1);
}

TEST_CASE_METHOD(Scene, "every datagram counts for the keep-alive") {
    connect();
    for (int round = 0; round < 3; ++round) {
        pass(LoopTime(80'000));
        ask({.type = Register, .message_id = 1, .data = "a/b"}, Regack);
    }
    pass(LoopTime(90'000));
    hear(Disconnect);
}

TEST_CASE_METHOD(Scene, "sleep is confirmed when it is committed, and is bounded") {
    settings.sleep_max_s = 200;
    connect();
    receive({.type = Disconnect, .duration = 10});
    receive({.type = Disconnect, .duration = 10});
    CHECK(sent.empty());
    commit();
    hear(Disconnect);
    CHECK(shard.sleep_s.value_or(0) == 15);
    address_proved = true;
    ask({.type = Disconnect, .duration = 1'000}, Disconnect);
    CHECK(shard.sleep_s.value_or(0) == 220);
    CHECK(exceeded.size() == 1);
    ask({.type = Disconnect}, Disconnect);
    CHECK_FALSE(shard.sleep_s.has_value());
    ask(kWake, Disconnect);
    CHECK(shard.losses == 0);
}

TEST_CASE_METHOD(Scene, "a wake-up delivers what was queued before it, and PINGRESP last") {
    connect();
    fall_asleep();
    enqueue("ab", "queued", QoS::ExactlyOnce);
    const Message message = ask(kWake, Publish);
    enqueue("ab", "later");
    answer(message, Pubrec);
    answer(hear(Pubrel), Pubcomp);
    hear(Pingresp);
    CHECK(sent.empty());
    CHECK(shard.queue.size() == 1);
    CHECK(shard.sleep_s.value_or(0) == 110);
}

TEST_CASE_METHOD(Scene, "a PINGREQ earns one transmission") {
    connect();
    fall_asleep();
    enqueue("ab", "queued");
    ask(kWake, Publish);
    pass(settings.retry);
    CHECK(sent.empty());
    ask(kWake, Publish);
    for (uint32_t retry = 0; retry < settings.retries; ++retry)
        pass(settings.retry);
    CHECK(sent.empty());
    CHECK_FALSE(connected());
    CHECK(shard.losses == 0);
}

TEST_CASE_METHOD(Scene, "repeated PINGREQs earn a bounded number of transmissions") {
    connect();
    fall_asleep();
    enqueue("ab", "queued");
    ask(kWake, Publish);
    for (int ping = 0; ping < 50; ++ping)
        say(kWake);
    CHECK(sent.size() == settings.retries);
}

TEST_CASE_METHOD(Scene, "topic and message of the will are updated separately") {
    connect();
    ask({.type = WillMsgUpd, .data = "x"}, WillMsgResp, ReturnCode::NotSupported);
    receive({.type = WillTopicUpd, .data = "w"});
    ask({.type = WillMsgUpd, .data = "x"}, WillTopicResp);
    hear(WillMsgResp);
    shard.store_result = StoreResult::Refused;
    ask({.type = WillTopicUpd, .data = "denied"}, WillTopicResp, ReturnCode::NotSupported);
    shard.store_result = StoreResult::Stored;
    ask({.type = WillMsgUpd, .data = "y"}, WillMsgResp);
    const GatewayWill will = shard.will.value_or(GatewayWill{});
    CHECK(will.topic + will.payload == "wy");
    ask({.type = WillTopicUpd}, WillTopicResp);
    CHECK_FALSE(shard.will.has_value());
}

TEST_CASE_METHOD(Scene, "open requests are bounded below the Receive Maximum") {
    channels.limits.receive_maximum = 3;
    connect();
    for (uint16_t id = 1; id <= 10; ++id)
        receive(predefined(kQos1, id, "x"));
    commit();
    CHECK(shard.published.size() == 3);
    CHECK(sent.size() == 3);
    CHECK(connected());
}

}  // namespace quorate::broker::mqttsn::test
