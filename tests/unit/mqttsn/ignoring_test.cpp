// Clients that ignore a message, and clients that are out of reach.
#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "tests/unit/catch.h"
#include "tests/unit/mqttsn/scene.h"

namespace quorate::broker::mqttsn::test {
namespace {

using Payloads = std::vector<std::string>;

// Its client cannot receive more than 255 bytes.
class SmallDevice : public Scene {
  public:
    void listen() {
        while (!sent.empty()) {
            const std::string datagram = sent.front();
            sent.pop_front();
            if (datagram.size() > 255 || lost()) continue;
            const Message message = decode(as_bytes(datagram)).value_or(Message{});
            if (message.type == Publish) got.emplace_back(message.data);
            if (lost()) continue;
            if (message.type == Pingreq && answers_ping) say({.type = Pingresp});
            if (message.type == Register && answers_register) answer(message, Regack);
            if (message.type == Publish) answer(message, message.has(kQos2) ? Pubrec : Puback);
        }
    }
    // The number of `retry` periods until the queue is empty or the connection has ended.
    uint32_t run() {
        uint32_t tenths = 0;
        for (listen(); connected() && !shard.queue.empty() && tenths < 1'000; ++tenths) {
            pass(settings.retry / 10);
            commit();
            listen();
        }
        return tenths / 10;
    }
    [[nodiscard]] bool dropped(std::size_t count) const {
        return discarded == std::vector(count, Discard::Ignored);
    }

    const std::string large = std::string(300, 'x');
    bool answers_ping = true;
    bool answers_register = true;
    uint32_t loss_percent = 0;
    Payloads got;

  private:
    bool lost() { return dice_() % 100 < loss_percent; }

    std::minstd_rand dice_{1};
};

}  // namespace

TEST_CASE_METHOD(SmallDevice, "a client that answers a probe stays, and gets what is behind") {
    SECTION("PINGREQ") {
        answers_register = false;
    }
    SECTION("REGISTER") {
        answers_ping = false;
    }
    connect();
    subscribe("a/b");
    for (const std::string& payload : {large, std::string("next")})
        enqueue("a/b", payload);
    CHECK(run() >= settings.ignored_max);
    CHECK(got == Payloads{"next"});
    CHECK(dropped(1));
    CHECK(shard.losses == 0);

    // Further ones are soon given up.
    for (const std::string& payload : {large, large + "x", large, std::string("last")})
        enqueue("a/b", payload);
    CHECK(run() <= 1);
    CHECK(got == Payloads{"next", "last"});
    CHECK(dropped(4));
}

TEST_CASE_METHOD(SmallDevice, "with no limit an ignored message stays") {
    settings.ignored_max = 0;
    connect();
    enqueue("ab", large);
    run();
    CHECK(connected());
    CHECK(shard.queue.size() == 1);
}

TEST_CASE_METHOD(SmallDevice, "without an answer to a probe it takes three connections") {
    enqueue("ab", large);
    enqueue("ab", "next");
    answers_ping = false;
    while (got.empty() && shard.attaches < 10) {
        connect();
        while (connected() && got.empty()) {
            say({.type = Pingreq});
            pass(settings.retry);
            commit();
            listen();
        }
    }
    CHECK(shard.attaches == 3);
    CHECK(dropped(1));
}

TEST_CASE_METHOD(SmallDevice, "a sleeper that listens briefly gets past a message") {
    connect();
    subscribe("a/b");
    fall_asleep();
    enqueue("a/b", large);
    enqueue("a/b", "next");
    answers_ping = GENERATE(true, false);
    uint32_t wake_ups = 0;
    for (; got.empty() && wake_ups < 100; ++wake_ups) {
        say(kWake);
        listen();
        if (got.empty()) fall_asleep();
    }
    CHECK(wake_ups > settings.ignored_max);
    CHECK(wake_ups < 20);
    CHECK(dropped(1));
}

TEST_CASE_METHOD(SmallDevice, "a client that is out of reach loses nothing") {
    connect();
    subscribe("a/b");
    enqueue("a/b", "kept");
    const std::string habit = GENERATE("connects", "wakes", "publishes and leaves");
    address_proved = GENERATE(false, true);
    if (habit == "wakes") say({.type = Disconnect, .duration = 100});
    for (int round = 0; round < 100; ++round) {
        say(habit == "wakes" ? kWake : connect_with(0));
        if (habit == "publishes and leaves") {
            say(predefined(kQos1, 1, "x"));
            say({.type = Disconnect});
        }
        while (connected()) {
            if (habit == "wakes") say(kWake);
            pass(settings.retry);
        }
    }
    CHECK(discarded.empty());
    sent.clear();
    say(connect_with(0));
    run();
    CHECK(got == Payloads{"kept"});
}

TEST_CASE_METHOD(SmallDevice, "a client that talks but no longer hears loses nothing") {
    settings.retries = 100;
    connect();
    enqueue("ab", "kept");
    while (connected()) {
        say(predefined(0, 0, "x"));
        pass(settings.retry);
    }
    CHECK(discarded.empty());
    CHECK(shard.queue.size() == 1);
}

TEST_CASE_METHOD(SmallDevice, "a link that loses a fifth of its datagrams loses no message") {
    loss_percent = 20;
    for (int number = 0; number < 2'000; ++number)
        enqueue("ab", std::to_string(number));
    for (int round = 0; round < 1'000 && !shard.queue.empty(); ++round) {
        if (!connected()) say(connect_with(0));
        run();
    }
    CHECK(shard.queue.empty());
    CHECK(discarded.empty());
}

TEST_CASE_METHOD(SmallDevice, "a topic whose REGISTER is ignored is given up once") {
    answers_register = false;
    connect();
    for (int number = 0; number < 5; ++number)
        enqueue("a/b", "x");
    enqueue("ab", "next");
    CHECK(run() <= settings.ignored_max + 1);
    CHECK(dropped(5));
    subscribe("a/b");
    enqueue("a/b", "wanted");
    run();
    CHECK(got == Payloads{"next", "wanted"});
    CHECK(shard.losses == 0);
}

TEST_CASE_METHOD(SmallDevice, "a client that ignores REGISTER is sent the IDs that it asked for") {
    answers_register = false;
    answers_ping = GENERATE(true, false);
    connect();
    subscribe("a/b");
    for (const uint32_t periods_max : {settings.retries, 0U}) {
        ask({.type = Disconnect}, Disconnect);
        enqueue("a/b", "x");
        connect();
        CHECK(run() <= periods_max);
        CHECK(shard.queue.empty());
    }
    CHECK(got == Payloads{"x", "x"});
    CHECK(shard.losses == 0);
}

TEST_CASE_METHOD(SmallDevice, "a few lost REGISTERs do not hasten the loss of another topic") {
    answers_register = false;
    connect();
    subscribe("a/b");
    ask({.type = Disconnect}, Disconnect);
    enqueue("a/b", "x");
    connect();
    run();
    enqueue("offered", "y");
    for (uint32_t period = 1; period < settings.ignored_max; ++period) {
        listen();
        pass(settings.retry);
    }
    answers_register = true;
    run();
    CHECK(got == Payloads{"x", "y"});
}

TEST_CASE_METHOD(SmallDevice, "an ignored PUBREL is given up, and no message is dropped") {
    connect();
    enqueue("ab", "first", QoS::ExactlyOnce);
    enqueue("ab", "next");
    run();
    CHECK(got == Payloads{"first", "next"});
    CHECK(discarded.empty());
}

TEST_CASE_METHOD(Scene, "a topic ID that is accepted and rejected forever is given up") {
    connect();
    enqueue("a/b", "x");
    while (discarded.empty()) {
        answer(hear(Register), Regack);
        answer(hear(Publish), Puback, ReturnCode::InvalidTopicId);
    }
    CHECK(shard.queue.empty());
    CHECK(connected());
}

TEST_CASE_METHOD(Scene, "a message is repeated without DUP if the client rejects that") {
    connect();
    enqueue("ab", "x");
    hear(Publish);
    pass(settings.retry);
    pass(settings.retry);
    const Message repeat = hear(Publish);
    CHECK(hear(Publish).has(kDup));
    answer(repeat, Puback, ReturnCode::NotSupported);
    answer(repeat, Puback, ReturnCode::NotSupported);
    CHECK_FALSE(hear(Publish).has(kDup));
    CHECK(discarded.empty());
    answer(repeat, Puback, ReturnCode::NotSupported);
    CHECK((discarded == std::vector{Discard::Rejected}));
}

TEST_CASE_METHOD(Scene, "a message above the limit of the path is dropped at once") {
    path_bytes_max = 100;
    connect();
    enqueue("ab", std::string(94, 'x'));
    enqueue("ab", std::string(93, 'x'));
    CHECK(hear(Publish).data.size() == 93);
    CHECK((discarded == std::vector{Discard::TooLarge}));
}

}  // namespace quorate::broker::mqttsn::test
