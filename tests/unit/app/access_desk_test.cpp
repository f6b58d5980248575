#include "broker/frontend/access_desk.h"

#include "broker/access/rules_text.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using Lines = std::vector<std::string>;

constexpr auto kV311 = mqtt::ProtocolVersion::V311;

std::shared_ptr<const AccessRules> rules(const std::string& text) {
    auto parsed = parse_access_rules({text, "acl", {}});
    INFO((parsed ? std::string() : parsed.error().message));
    REQUIRE(parsed.ok());
    return std::make_shared<const AccessRules>(std::move(parsed).value());
}

// "t" and everything below "open" is for everybody.
std::shared_ptr<const AccessRules> usual_rules() {
    return rules("rules:\n  - {allow: all, topic: [t, \"open/#\"]}\n");
}

std::shared_ptr<const AccessRules> only(const std::string& topic) {
    return rules("rules:\n  - {allow: all, topic: \"" + topic + "\"}\n");
}

// A right that is lost ends its subscription at once, as it does when a suspension has lapsed.
FrontEndOptions without_suspension() {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.suspend_for = LoopTime(0);
    return options;
}

void deliver(FrontEndRig& rig, uint64_t number, mqtt::QoS qos, bool dup) {
    cluster::DeliveryBatch batch;
    cluster::DeliveryView view;
    view.connection = {make_incarnation(NodeId(1), 1), LoopId(0), 0, 1};
    view.session = SessionId(1);
    view.epoch = Epoch(1);
    view.number = MessageNumber(number);
    view.from = MessageNumber(number);
    view.qos = qos;
    view.dup = dup;
    view.message.topic = "t";
    view.message.payload = "x";
    view.message.qos = qos;
    batch.add(view);
    rig.arrive([&](cluster::LoopSink& sink) { sink.on_deliveries(batch); });
}

cluster::AckKind only_ack(const FakePort::Sent& sent) {
    const cluster::CommandBody body = sent.body();
    const auto& ack = std::get<cluster::Ack>(body);
    REQUIRE(ack.items.size() == 1);
    return ack.items[0].kind;
}

}  // namespace

TEST_CASE("A denied PUBLISH reaches nobody; version 5 gets 0x87, and version 3 is disconnected",
          "[G9][MQTT311-3.3.5-2]") {
    FrontEndRig rig;
    const auto reader = rig.memory_client("r");
    rig.subscribe(*reader, "closed:1");
    const auto writer = rig.memory_client("w");
    const auto old = rig.memory_client("o", kV311);
    rig.front_end.set_rules(rules("rules:\n"
                                  "  - {deny: publish, topic: closed}\n"
                                  "  - {allow: all}\n"),
                            2);
    writer->send("PUBLISH closed x qos=1 id=5");
    CHECK(writer->receive(1) == Lines{"PUBACK 5 0x87"});
    writer->send("PUBLISH closed x qos=2 id=6");
    CHECK(writer->receive(1) == Lines{"PUBREC 6 0x87"});
    old->send("PUBLISH closed x qos=1 id=5");
    CHECK(rig.until([&] { return old->ended(); }));
    CHECK(old->receive_nothing_more().empty());
    writer->send("PUBLISH closed x");
    CHECK(reader->receive_nothing_more().empty());
    writer->send("PUBLISH open x qos=1 id=7");
    CHECK(writer->receive(1) == Lines{"PUBACK 7 0x10"});
    CHECK(rig.metrics.value<Metric::Acl>(AclResult::PublishDenied) == 4);
}

TEST_CASE("What came while this node was away is judged by the rules of when it is back",
          "[G9][R-10]") {
    FrontEndRig rig;
    const auto writer = rig.memory_client("w");
    const auto durable = rig.durable_client("d");
    rig.port->away = true;
    writer->send("PUBLISH closed x qos=1 id=5");
    durable->send("PUBLISH closed x qos=2 id=6");
    CHECK(writer->receive_nothing_more().empty());
    CHECK(rig.no_command());
    rig.front_end.set_rules(usual_rules(), 2);
    rig.port->away = false;
    rig.arrive([](cluster::LoopSink& sink) { sink.on_credit(); });
    CHECK(writer->receive(1) == Lines{"PUBACK 5 0x87"});
    CHECK(durable->receive(1) == Lines{"PUBREC 6 0x87"});
}

TEST_CASE("Where a denied PUBLISH ends the connection, version 5 is told why", "[G9]") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.denied_ends = true;
    FrontEndRig rig(options);
    rig.front_end.set_rules(usual_rules(), 2);
    const auto writer = rig.memory_client("w");
    writer->send("PUBLISH closed x");
    CHECK(writer->receive(1).at(0).starts_with("DISCONNECT 0x87"));
    CHECK(rig.until([&] { return writer->ended(); }));
    CHECK(rig.command("detached").name() == "detached");
    const auto old = rig.memory_client("o", kV311);
    old->send("PUBLISH closed x");
    CHECK(rig.until([&] { return old->ended(); }));
}

TEST_CASE("A repeated QoS 2 PUBLISH that is denied now frees its identifier in the session",
          "[G9][R-5]") {
    FrontEndRig rig;
    const auto writer = rig.durable_client("w");
    rig.front_end.set_rules(usual_rules(), 2);
    writer->send("PUBLISH closed x qos=2 id=5 dup");
    CHECK(writer->receive(1) == Lines{"PUBREC 5 0x87"});
    const cluster::CommandBody body = rig.command("release").body();
    CHECK(std::get<cluster::Release>(body).packet_id == PacketId(5));
}

TEST_CASE("SUBACK has a code for each filter, and only what is allowed is subscribed to", "[G9]") {
    FrontEndRig rig;
    rig.front_end.set_rules(usual_rules(), 2);
    const auto reader = rig.memory_client("r");
    reader->send("SUBSCRIBE 7 #:1 open/+:1 $share/g/closed:1");
    rig.turn(2);
    rig.loop.mail();
    CHECK(reader->receive(1) == Lines{"SUBACK 7 0x87 0x01 0x87"});
    CHECK(rig.no_command());
    const auto old = rig.memory_client("o", kV311);
    old->send("SUBSCRIBE 7 #:1");
    CHECK(old->receive(1) == Lines{"SUBACK 7 0x80"});
    const auto durable = rig.durable_client("d");
    durable->send("SUBSCRIBE 7 #:1 open/#:1");
    const FakePort::Sent sent = rig.command("subscribe");
    const cluster::CommandBody body = sent.body();
    REQUIRE(std::get<cluster::Subscribe>(body).requests.size() == 1);
    CHECK(std::get<cluster::Subscribe>(body).requests[0].filter == "open/#");
    cluster::SubscribeResult made;
    made.filters.resize(1);
    made.filters[0].code = mqtt::ReasonCode::GrantedQos1;
    rig.answer(sent.token, made);
    CHECK(durable->receive(1) == Lines{"SUBACK 7 0x87 0x01"});
    durable->send("SUBSCRIBE 8 #:1");
    CHECK(durable->receive(1) == Lines{"SUBACK 8 0x87"});
}

TEST_CASE("A will that may not be published is refused at CONNECT", "[G9]") {
    FrontEndRig rig;
    rig.front_end.set_rules(usual_rules(), 2);
    const auto client = rig.open();
    client->send("CONNECT v5 id=c will=closed:gone");
    CHECK(client->receive(1).at(0).starts_with("CONNACK 0x87"));
    CHECK(rig.no_command());
}

TEST_CASE("A will whose right was taken away is deleted when the connection is lost", "[G9]") {
    FrontEndRig rig;
    const auto client = rig.open();
    client->send("CONNECT v5 id=c will=t:gone");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(false));
    REQUIRE(client->receive(1).size() == 1);
    rig.front_end.set_rules(only("open/#"), 2);
    client->socket().break_off();
    const cluster::CommandBody body = rig.command("detached").body();
    CHECK(std::get<cluster::Detached>(body).how == cluster::DetachHow::Normal);
}

TEST_CASE("A queued message that is denied is settled and does not block the window", "[G9][R-6]") {
    FrontEndRig rig(without_suspension());
    const auto reader = rig.durable_client("d", "rm=1");
    rig.front_end.set_rules(only("open/#"), 2);
    deliver(rig, 1, mqtt::QoS::AtLeastOnce, false);
    CHECK(only_ack(rig.command("ack")) == cluster::AckKind::Denied);
    deliver(rig, 2, mqtt::QoS::AtLeastOnce, true);
    CHECK(only_ack(rig.command("ack")) == cluster::AckKind::Denied);
    CHECK(reader->receive_nothing_more().empty());
    rig.front_end.set_rules(usual_rules(), 3);
    deliver(rig, 3, mqtt::QoS::AtLeastOnce, false);
    CHECK(reader->receive(1) == Lines{"PUBLISH t x qos=1 id=4"});
}

TEST_CASE("A QoS 2 message that the client may have had is completed without being shown again",
          "[G9][R-6]") {
    FrontEndRig rig(without_suspension());
    const auto reader = rig.durable_client("d");
    rig.front_end.set_rules(only("open/#"), 2);
    deliver(rig, 1, mqtt::QoS::ExactlyOnce, true);
    const FakePort::Sent pubrec = rig.command("ack");
    CHECK(only_ack(pubrec) == cluster::AckKind::PubrecOk);
    rig.answer(pubrec.token, cluster::AckResult{});
    CHECK(reader->receive(1) == Lines{"PUBREL 2 0x00"});
    reader->send("PUBCOMP 2 0x92");
    CHECK(only_ack(rig.command("ack")) == cluster::AckKind::Pubcomp);
}

TEST_CASE("New rules end subscriptions at once; whoever loses one is disconnected", "[G9]") {
    FrontEndRig rig;
    const auto told = rig.memory_client("a");
    const auto silent = rig.memory_client("b", kV311);
    const auto keeps = rig.memory_client("c");
    rig.subscribe(*told, "t:1");
    rig.subscribe(*silent, "t:1");
    rig.subscribe(*silent, "open/#:1");
    rig.subscribe(*keeps, "open/#:1");
    rig.front_end.set_rules(only("open/#"), 2);
    CHECK(rig.front_end.rules_version() == 2);
    CHECK(told->receive(1).at(0).starts_with("DISCONNECT 0x87"));
    CHECK(rig.until([&] { return silent->ended(); }));
    rig.front_end.set_rules(usual_rules(), 3);
    keeps->send("PUBLISH t x qos=1 id=5");
    CHECK(keeps->receive(1) == Lines{"PUBACK 5 0x10"});
    keeps->send("PUBLISH open/1 x qos=1 id=6");
    CHECK(keeps->receive(2).size() == 2);
    CHECK(silent->receive(0).empty());
}

TEST_CASE("A durable version 3 client is disconnected once, and keeps its session and its will",
          "[G9]") {
    FrontEndRig rig(without_suspension());
    cluster::AttachResult held = FrontEndRig::attached(true);
    held.session_present = true;
    held.subscriptions = {{"t", {}}, {"open/1", {}}};
    const auto resume = [&] {
        auto client = rig.open(kV311);
        client->send("CONNECT id=d will=open/will:gone");
        rig.answer(rig.command("attach").token, held);
        REQUIRE(client->receive(1).at(0).starts_with("CONNACK return=0"));
        return client;
    };
    const auto first = resume();
    rig.front_end.set_rules(only("open/#"), 2);
    const FakePort::Sent removed = rig.command("unsubscribe");
    const cluster::CommandBody filters = removed.body();
    REQUIRE(std::get<cluster::Unsubscribe>(filters).filters.size() == 1);
    CHECK(std::get<cluster::Unsubscribe>(filters).filters[0] == "t");
    const cluster::CommandBody detached = rig.command("detached").body();
    CHECK(std::get<cluster::Detached>(detached).how == cluster::DetachHow::Lost);
    CHECK_FALSE(std::get<cluster::Detached>(detached).new_expiry_s.has_value());
    CHECK(rig.until([&] { return first->ended(); }));

    // Even if the shard still has the subscription, the client is not sent round in a loop.
    const auto second = resume();
    (void)rig.command("unsubscribe");
    second->send("SUBSCRIBE 7 t:1");
    CHECK(second->receive(1) == Lines{"SUBACK 7 0x80"});
    CHECK_FALSE(second->ended());
}

TEST_CASE("A durable session loses what it may not have: when rules change, and when it returns",
          "[G9]") {
    FrontEndRig rig(without_suspension());
    const auto revoked = [&] {
        const FakePort::Sent sent = rig.command("unsubscribe");
        const cluster::CommandBody body = sent.body();
        const auto& filters = std::get<cluster::Unsubscribe>(body).filters;
        return std::vector<std::string>(filters.begin(), filters.end());
    };
    rig.front_end.set_rules(usual_rules(), 2);
    const auto client = rig.open();
    client->send("CONNECT v5 id=d expiry=100");
    cluster::AttachResult held = FrontEndRig::attached(true);
    held.session_present = true;
    held.subscriptions = {{"closed", {}}, {"t", {}}, {"$share/g/open/1", {}}, {"#", {}}};
    rig.answer(rig.command("attach").token, held);
    CHECK(client->receive(1).at(0).starts_with("CONNACK 0x00"));
    CHECK(revoked() == std::vector<std::string>{"#", "closed"});
    rig.front_end.set_rules(only("open/#"), 3);
    CHECK(revoked() == std::vector<std::string>{"t"});
    CHECK(client->receive(1).at(0).starts_with("DISCONNECT 0x87"));
}

TEST_CASE("A durable subscription that is made while the rules change is judged by the new ones",
          "[G9]") {
    FrontEndRig rig(without_suspension());
    const auto client = rig.durable_client("d");
    client->send("SUBSCRIBE 7 t:1");
    const FakePort::Sent sent = rig.command("subscribe");
    rig.front_end.set_rules(only("open/#"), 2);
    CHECK(rig.no_command());
    cluster::SubscribeResult made;
    made.filters.resize(1);
    made.filters[0].code = mqtt::ReasonCode::GrantedQos1;
    rig.answer(sent.token, made);
    const cluster::CommandBody body = rig.command("unsubscribe").body();
    CHECK(std::get<cluster::Unsubscribe>(body).filters.size() == 1);
    const Lines got = client->receive(2);
    CHECK(got.at(0) == "SUBACK 7 0x01");
    CHECK(got.at(1).starts_with("DISCONNECT 0x87"));
}

TEST_CASE("What a durable session has unsubscribed from is not looked at again", "[G9]") {
    FrontEndRig rig;
    const auto client = rig.durable_client("d");
    client->send("SUBSCRIBE 7 t:1");
    cluster::SubscribeResult made;
    made.filters.resize(1);
    made.filters[0].code = mqtt::ReasonCode::GrantedQos1;
    rig.answer(rig.command("subscribe").token, made);
    client->send("UNSUBSCRIBE 8 t");
    rig.answer(rig.command("unsubscribe").token,
               cluster::UnsubscribeResult{{mqtt::ReasonCode::Success}});
    CHECK(client->receive(2).size() == 2);
    rig.front_end.set_rules(only("open/#"), 2);
    CHECK(rig.no_command());
    CHECK(client->receive_nothing_more().empty());
}

TEST_CASE("What waits for a memory session's window is asked for again when rules change", "[G9]") {
    FrontEndRig rig;
    const auto reader = rig.open(kV311);
    reader->send("CONNECT clean id=r");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(false));
    REQUIRE(reader->receive(1).size() == 1);
    rig.subscribe(*reader, "#:1");
    const auto writer = rig.memory_client("w");
    const uint32_t window = rig.front_end.channel_context().limits.max_inflight_out;
    for (uint32_t n = 0; n < window + 2; ++n) {
        const bool last = n == window + 1;
        writer->send((last ? "PUBLISH open/1 y qos=1 id=" : "PUBLISH t x qos=1 id=") +
                     std::to_string(n + 1));
        CHECK(writer->receive(1).size() == 1);
    }
    CHECK(reader->receive(window).size() == window);
    rig.front_end.set_rules(rules("topic readwrite open/#\n"), 2);  // the subscription stays
    reader->send("PUBACK 2");
    const Lines next = reader->receive(1);
    REQUIRE(next.size() == 1);
    CHECK(next[0].starts_with("PUBLISH open/1 y"));
}

TEST_CASE("With mosquitto's rules a wide subscription brings what may be read", "[G9]") {
    FrontEndRig rig;
    rig.front_end.set_rules(rules("topic readwrite t\ntopic write closed\n"), 2);
    const auto reader = rig.memory_client("r");
    rig.subscribe(*reader, "#:1");
    const auto writer = rig.memory_client("w");
    writer->send("PUBLISH closed x qos=1 id=1");
    CHECK(writer->receive(1) == Lines{"PUBACK 1 0x10"});
    writer->send("PUBLISH t x qos=1 id=2");
    CHECK(writer->receive(1) == Lines{"PUBACK 2 0x00"});
    CHECK(reader->receive(1) == Lines{"PUBLISH t x qos=1 id=2"});
    CHECK(rig.metrics.value<Metric::Acl>(AclResult::DeliverDenied) == 1);
}

}  // namespace quorate::broker::test
