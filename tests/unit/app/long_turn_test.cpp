// What a turn leaves for the next one, because it has taken long enough or its output was large.
#include <algorithm>

#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using Lines = std::vector<std::string>;

TEST_CASE("What is read late in a long turn is taken in the next", "[R-9]") {
    FrontEndRig rig;
    const auto one = rig.memory_client("a");
    const auto other = rig.memory_client("b");
    // Whichever of them is read first makes the turn a long one.
    rig.port->works = [&] { rig.clock.skip(std::chrono::milliseconds(30)); };
    one->send("PUBLISH a x qos=1 id=5");
    other->send("PUBLISH b x qos=1 id=5");
    CHECK(one->receive(1) == Lines{"PUBACK 5 0x10"});
    CHECK(other->receive(1) == Lines{"PUBACK 5 0x10"});
}

TEST_CASE("Reading ends in time also when no topic of a turn is new", "[R-9]") {
    constexpr std::size_t kSent = 9'000;  // one read
    FrontEndRig rig;
    rig.port->loop_subscribes("a", 1);
    const auto reader = rig.memory_client("r");
    rig.subscribe(*reader, "a:0");
    const auto writer = rig.memory_client("w");
    writer->send("PUBLISH a x");
    REQUIRE(rig.until([&] { return !rig.port->publishes.empty(); }));
    rig.port->publishes.clear();
    rig.port->works = [&] { rig.clock.skip(std::chrono::milliseconds(1)); };
    writer->send("PUBLISH a x", kSent);
    std::size_t most = 0;  // in a turn
    REQUIRE(rig.until([&] {
        const std::size_t before = rig.port->publishes.size();
        rig.turn(1);
        most = std::max(most, rig.port->publishes.size() - before);
        return rig.port->publishes.size() == kSent;
    }));
    CHECK(most <= kSent / 2);
}

TEST_CASE("Mail that takes long is worked off in parts, each message once", "[R-9]") {
    constexpr std::size_t kSent = 9'000;
    FrontEndRig rig;
    const auto reader = rig.memory_client("r");
    rig.subscribe(*reader, "a:0");
    mqtt::MessageView message;
    message.topic = "a";
    cluster::PublishBatch batch;
    for (cluster::Ticket ticket = 1; ticket <= kSent; ++ticket)
        batch.add(ticket, 0, message);
    rig.port->works = [&] { rig.clock.skip(std::chrono::milliseconds(1)); };
    int parts = 0;
    const std::function<void(cluster::LoopSink&)> give = [&](cluster::LoopSink& sink) {
        ++parts;
        if (!sink.on_publishes(batch)) rig.port->arrive(give);
    };
    rig.arrive(give);
    REQUIRE(rig.until([&] { return rig.port->taken_by_us.size() >= kSent; }));
    CHECK(parts > 3);
    for (std::size_t i = 0; i < kSent; ++i)
        REQUIRE(rig.port->taken_by_us[i].ticket == i + 1);
}

TEST_CASE("A client is read on after a large message that left at once", "[R-9]") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.limits.max_output_bytes = 10'000;
    FrontEndRig rig(options);
    rig.port->loop_subscribes("b", 1);
    const auto client = rig.memory_client("c");
    rig.subscribe(*client, "a:0");
    client->send("PUBLISH b x qos=1 id=5");
    REQUIRE(rig.until([&] { return !rig.port->publishes.empty(); }));
    const std::string payload(30'000, 'x');
    mqtt::MessageView message;
    message.topic = "a";
    message.payload = payload;
    cluster::PublishBatch large;
    large.add(0, 0, message);
    cluster::TakenBatch taken;
    taken.taken.push_back({rig.port->publishes.at(0).ticket, 1, mqtt::ReasonCode::Success});
    // PUBACK is written behind it, in the same turn.
    rig.arrive([&](cluster::LoopSink& sink) {
        sink.on_publishes(large);
        sink.on_taken(taken);
    });
    CHECK(client->receive(2).size() == 2);
    client->send("PINGREQ");
    CHECK(client->receive(1) == Lines{"PINGRESP"});
}

TEST_CASE("A client that waited already is read on after a large message that left at once",
          "[R-9]") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.limits.max_output_bytes = 10'000;
    options.limits.max_look_ahead_bytes = 100;
    options.limits.receive_maximum = 1;
    FrontEndRig rig(options);
    rig.port->loop_subscribes("b", 1);
    const auto client = rig.memory_client("c", mqtt::ProtocolVersion::V311);
    rig.subscribe(*client, "a:0");
    client->send("PUBLISH b x qos=1 id=5");
    client->send("PUBLISH b y qos=1 id=6");
    client->send("PUBLISH b z", 50);
    REQUIRE(rig.until([&] { return !rig.front_end.client(0)->channel().wants_read(); }));
    REQUIRE(rig.port->publishes.size() == 1);
    const std::string payload(30'000, 'x');
    mqtt::MessageView message;
    message.topic = "a";
    message.payload = payload;
    cluster::PublishBatch large;
    large.add(0, 0, message);
    cluster::TakenBatch taken;
    taken.taken.push_back({rig.port->publishes.at(0).ticket, 1, mqtt::ReasonCode::Success});
    rig.arrive([&](cluster::LoopSink& sink) {
        sink.on_publishes(large);
        sink.on_taken(taken);
    });
    CHECK(client->receive(2).size() == 2);
    rig.turn(20);  // before any deadline makes the front-end look at it
    CHECK(rig.port->publishes.size() == 52);
}

}  // namespace
}  // namespace quorate::broker::test
