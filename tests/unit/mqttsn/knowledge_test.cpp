// What the gateway assumes about a client: its topic IDs, its restarts and its address.
#include <set>
#include <string>

#include "tests/unit/catch.h"
#include "tests/unit/mqttsn/scene.h"

namespace quorate::broker::mqttsn::test {

TEST_CASE_METHOD(Scene, "the small topic IDs are used first, from a random one on") {
    std::set<uint16_t> firsts;
    for (int session = 0; session < 20; ++session) {
        connect(kCleanSession);
        std::set<uint16_t> ids;
        // 7 is predefined.
        for (uint16_t number = 1; number <= 64; ++number) {
            const std::string name = "t/" + std::to_string(number);
            ids.insert(
                ask({.type = Register, .message_id = number, .data = name}, Regack).topic_id);
            if (number == 1) firsts.insert(*ids.begin());
            CHECK(*ids.rbegin() <= (number < 64 ? 127 : 129));
        }
        CHECK(ids.size() == 64);
        offer("offered", "x");
        commit();
        const Message offered = hear(Register);
        CHECK((offered.topic_id <= 127 && offered.message_id <= 127));
        ask({.type = Disconnect}, Disconnect);
    }
    CHECK(firsts.size() > 10);
}

TEST_CASE_METHOD(Scene, "a sleeper is told an ID once, and again only if it may have missed it") {
    connect();
    fall_asleep();
    enqueue("a/b", "x");
    ask(kWake, Register);
    fall_asleep();
    answer(ask(kWake, Register), Regack);
    answer(hear(Publish), Puback);
    hear(Pingresp);
    enqueue("a/b", "x");
    answer(ask(kWake, Publish), Puback);
    hear(Pingresp);
    enqueue("a/b", "x");
    connect();
    hear(Publish);
}

TEST_CASE_METHOD(Scene, "a client that has restarted is told its IDs again, also after a sleep") {
    connect();
    subscribe("a/b");
    ask({.type = Disconnect}, Disconnect);
    connect();
    fall_asleep();
    enqueue("a/b", "x");
    ask(kWake, Register);
}

TEST_CASE_METHOD(Scene, "a sleeper without notes knows the IDs that it asked for") {
    connect();
    subscribe("a/b");
    fall_asleep();
    shard.notes.clear();
    enqueue("a/b", "x");
    enqueue("offered", "x");
    answer(ask(kWake, Publish), Puback);
    hear(Register);
}

TEST_CASE_METHOD(Scene, "a client that restarts at once is answered, and told its IDs again") {
    const auto greet = [this] {
        ask(connect_with(kWill), WillTopicReq);
        ask({.type = WillTopic, .data = "w"}, WillMsgReq);
        ask({.type = WillMsg, .data = "gone"}, Connack);
    };
    greet();
    subscribe("a/b");
    enqueue("a/b", "x");
    hear(Publish);
    greet();
    hear(Register);
    CHECK(shard.attaches == 1);
}

TEST_CASE_METHOD(Scene, "a CONNECT right behind a DISCONNECT is a new one") {
    connect();
    subscribe("a/b");
    receive({.type = Disconnect});
    ask(connect_with(0), Disconnect);
    hear(Connack);
}

TEST_CASE_METHOD(Scene, "after a clean restart no QoS 2 message is taken for an earlier one") {
    connect(kCleanSession);
    ask(predefined(kQos2, 1, "before"), Pubrec);
    connect(kCleanSession);
    ask(predefined(kQos2, 1, "after"), Disconnect);
}

TEST_CASE_METHOD(Scene, "SUBACK, and the PUBACK of its own message, come before a PUBLISH") {
    connect();
    receive(predefined(kQos1, 1, "own"));
    offer("pre/defined", "other");
    hear(Publish);
    offer("pre/defined", "own");
    commit();
    hear(Puback);
    hear(Publish);

    receive({.type = Subscribe, .message_id = 2, .data = "#"});
    offer("ab", "x");
    commit();
    hear(Suback);
    hear(Publish);

    receive({.type = Subscribe, .message_id = 3, .data = "+"});
    offer("ab", "x");
    CHECK(sent.empty());
    pass(LoopTime(1'000));
    hear(Publish);
}

TEST_CASE_METHOD(Scene, "an empty client ID is replaced") {
    ask({.type = Connect, .flags = kCleanSession, .number = kProtocolId}, Connack);
    ask({.type = Pingreq, .data = "assigned"}, Pingresp);
}

TEST_CASE_METHOD(Scene, "an unfinished wake-up gives nothing to the next owner of its address") {
    settings.retry = LoopTime(10'000);
    connect();
    fall_asleep();
    enqueue("ab", "private");
    ask(kWake, Publish);
    for (int second = 0; second < 25; ++second) {
        say({.type = Pingreq});
        pass(LoopTime(1'000));
    }
    CHECK(sent.empty());
    CHECK_FALSE(connected());
    CHECK(shard.sleep_s.has_value());
    CHECK(shard.losses == 0);
}

TEST_CASE_METHOD(Scene, "only a proved address shortens a sleep") {
    address_proved = GENERATE(false, true);
    connect();
    fall_asleep();
    ask({.type = Disconnect, .duration = 200}, Disconnect);
    CHECK(shard.sleep_s.value_or(0) == 220);
    ask({.type = Disconnect, .duration = 2}, Disconnect);
    CHECK(shard.sleep_s.value_or(0) == (address_proved ? 3 : 220));
}

}  // namespace quorate::broker::mqttsn::test
