// What a front-end does differently on a node of a cluster of many. Long, because it is one list.
#include "broker/frontend/publish_desk.h"
#include "broker/frontend/retained_desk.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/subscription_desk.h"
#include "proto/mqtt/publisher.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using Lines = std::vector<std::string>;
using Publishes = std::vector<FakePort::Publish>;
constexpr std::chrono::seconds kTooLong{11};

class Rig : public FrontEndRig {
  public:
    Rig() : FrontEndRig(anonymous(), true) {}

    void moved(ShardId shard) {
        arrive([&](cluster::LoopSink& sink) { sink.on_moved(shard); });
    }
    // A copy by the owner of the topic.
    void copy(cluster::Ticket ticket, std::string_view topic) {
        cluster::PublishBatch batch;
        mqtt::MessageView message;
        message.topic = topic;
        message.payload = "x";
        message.qos = mqtt::QoS::AtLeastOnce;
        batch.add(ticket, 0, message);
        arrive([&](cluster::LoopSink& sink) { sink.on_publishes(batch); });
    }
    // QoS 0 for the first client's durable session, by the leader of that term.
    void live(Term term, std::string_view payload) {
        cluster::DeliveryBatch batch;
        cluster::DeliveryView view;
        view.connection = {make_incarnation(NodeId(1), 1), LoopId(0), 0, 1};
        view.session = SessionId(1);
        view.epoch = Epoch(1);
        view.term = term;
        view.message.topic = "t";
        view.message.payload = payload;
        batch.add(view);
        arrive([&](cluster::LoopSink& sink) { sink.on_deliveries(batch); });
    }
};

}  // namespace

TEST_CASE("Every publish goes to its owner and by nothing else, and comes back as a copy",
          "[R-1]") {
    Rig rig;
    rig.port->loop_subscribes("a", 1);
    rig.port->route("a", {{ShardId(3), mqtt::QoS::AtLeastOnce}});
    const auto client = rig.memory_client("c");
    rig.subscribe(*client, "a:1");
    client->send("PUBLISH a x qos=1 id=5");
    client->send("PUBLISH a y qos=2 id=6");
    client->send("PUBLISH a z");
    REQUIRE(rig.until([&] { return rig.port->publishes.size() == 3; }));
    const Publishes sent = rig.port->publishes;
    CHECK(sent[0].to == "owner");
    CHECK(sent[0].ticket != 0);
    CHECK(sent[1].to == "owner");
    CHECK(sent[1].ticket != 0);
    CHECK(sent[2] == FakePort::Publish{"owner", 0, "a", "z"});
    CHECK(client->receive_nothing_more().empty());
    rig.copy(7, "a");
    CHECK(client->receive(1) == Lines{"PUBLISH a x qos=1 id=2"});
    REQUIRE(rig.port->taken_by_us.size() == 1);
    CHECK(rig.port->taken_by_us[0].ticket == 7);
    CHECK(rig.port->taken_by_us[0].receivers == 1);
    rig.taken(sent[1].ticket, 1);
    CHECK(client->receive(1) == Lines{"PUBREC 6 0x00"});
    rig.taken(sent[0].ticket, 0);
    CHECK(client->receive(1) == Lines{"PUBACK 5 0x10"});
    CHECK(rig.port->matches == 0);
}

TEST_CASE("A publish that its owner's queue has no room for waits, and so does one of QoS 0",
          "[R-9]") {
    Rig rig;
    const auto client = rig.memory_client("c");
    rig.port->owner_full = true;
    client->send("PUBLISH a x");
    client->send("PINGREQ");
    CHECK(client->receive(1) == Lines{"PINGRESP"});
    CHECK(rig.port->publishes.empty());
    rig.port->owner_full = false;
    rig.arrive([](cluster::LoopSink& sink) { sink.on_credit(); });
    CHECK(rig.port->publishes == Publishes{{"owner", 0, "a", "x"}});
}

TEST_CASE("What a connection published is not sent again once it has ended", "[R-2]") {
    Rig rig;
    auto client = rig.memory_client("c");
    client->send("PUBLISH a x qos=1 id=5");
    rig.turn();
    CHECK(rig.port->gone.empty());
    client->socket().break_off();
    REQUIRE(rig.until([&] { return !rig.port->gone.empty(); }));
    CHECK(rig.port->gone == std::vector<uint64_t>{mqtt::publisher_of("c", "")});
}

TEST_CASE("QoS 0 that an earlier leader still sends does not follow that of a later one",
          "[R-0][G5]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    rig.live(Term(3), "a");
    rig.live(Term(5), "b");
    rig.live(Term(3), "late");
    rig.live(Term(5), "c");
    CHECK(client->receive(3) ==
          Lines{"PUBLISH t a qos=0", "PUBLISH t b qos=0", "PUBLISH t c qos=0"});
    CHECK(rig.port->stale_qos0 == 1);
}

TEST_CASE("A shard that moved is asked for the messages of its attached sessions again", "[R-6]") {
    Rig rig;
    const ShardId shard = shard_of("c1", 4);
    const auto client = rig.durable_client("c1");
    const auto memory = rig.memory_client("c1x");
    rig.deliver(1, mqtt::QoS::AtLeastOnce);
    CHECK(client->receive(1).size() == 1);
    rig.turn();
    rig.port->wants.clear();
    rig.moved(ShardId((shard.value() + 1) % 4));
    CHECK(rig.port->wants.empty());
    rig.moved(shard);
    REQUIRE(rig.port->wants.size() == 1);
    CHECK(rig.port->wants[0].again);
    CHECK(rig.port->wants[0].next == MessageNumber(2));
    rig.deliver(1, mqtt::QoS::AtLeastOnce, "x", 0, 1);  // on its way from the earlier leader
    rig.deliver(2, mqtt::QoS::AtLeastOnce, "y", 0, 2);
    CHECK(client->receive(1) == Lines{"PUBLISH t y qos=1 id=3"});
    CHECK(client->receive_nothing_more().empty());
}

TEST_CASE("Behind a gap nothing is taken, and what is missing is asked for again, once", "[R-6]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    rig.port->wants.clear();
    rig.deliver(3, mqtt::QoS::AtLeastOnce, "c", 0, 3);
    rig.deliver(4, mqtt::QoS::AtLeastOnce, "d", 0, 4);
    CHECK(client->receive_nothing_more().empty());
    REQUIRE(rig.port->wants.size() == 1);
    CHECK(rig.port->wants[0].again);
    CHECK(rig.port->wants[0].next == MessageNumber(1));
    // 1 was sent; 2 is settled, which 3 stands for.
    rig.deliver(1, mqtt::QoS::AtLeastOnce, "a", 0, 1);
    rig.deliver(3, mqtt::QoS::AtLeastOnce, "c", 0, 2);
    CHECK(client->receive(2) == Lines{"PUBLISH t a qos=1 id=2", "PUBLISH t c qos=1 id=4"});
    rig.port->wants.clear();
    rig.deliver(6, mqtt::QoS::AtLeastOnce, "f", 0, 6);
    REQUIRE_FALSE(rig.port->wants.empty());
    CHECK(rig.port->wants.back().next == MessageNumber(4));
    // The answer is lost as well.
    rig.port->wants.clear();
    rig.clock.skip(std::chrono::seconds(2));
    REQUIRE(rig.until([&] { return !rig.port->wants.empty(); }));
    CHECK(rig.port->wants[0].again);
}

TEST_CASE("The wait for a lease counts towards the timeout of a PUBLISH", "[G10][R-10]") {
    Rig rig;
    const auto client = rig.memory_client("c");
    rig.port->away = true;
    client->send("PUBLISH t x qos=1 id=5");
    CHECK(client->receive_nothing_more().empty());
    rig.clock.skip(std::chrono::seconds(6));
    rig.port->away = false;
    rig.arrive([](cluster::LoopSink&) {});
    REQUIRE(rig.front_end.publishes().waiting() == 1);
    rig.front_end.publishes().sweep(rig.front_end.now(), std::chrono::seconds(5));
    CHECK(client->receive(1) == Lines{"PUBACK 5 0x97"});
}

TEST_CASE("A wait for a lease that is long over does not count against a PUBLISH", "[G10][R-10]") {
    Rig rig;
    const auto client = rig.memory_client("c");
    rig.port->away = true;
    client->send("PUBLISH t x qos=1 id=5");
    CHECK(client->receive_nothing_more().empty());
    rig.clock.skip(kTooLong);
    rig.port->away = false;
    rig.arrive([](cluster::LoopSink&) {});
    rig.front_end.publishes().sweep(rig.front_end.now(), std::chrono::seconds(10));
    CHECK(rig.front_end.publishes().waiting() == 1);
}

TEST_CASE("CONNECT is refused when no quorum answers within the publish timeout", "[R-7]") {
    Rig rig;
    const auto client = rig.open();
    client->send("CONNECT v5 id=c1 expiry=50");
    const FakePort::Sent attach = rig.command("attach");
    rig.clock.skip(kTooLong);
    CHECK(client->receive(1).at(0).starts_with("CONNACK 0x88"));
    rig.answer(attach.token, FrontEndRig::attached(true));
    rig.command("detached");
}

TEST_CASE("SUBSCRIBE of a durable session is refused once, and undone when it is made after all",
          "[R-4]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    client->send("SUBSCRIBE 9 a:1 b:1 c:1");
    const FakePort::Sent subscribe = rig.command("subscribe");
    rig.clock.skip(kTooLong);
    CHECK(client->receive(1) == Lines{"SUBACK 9 0x83 0x83 0x83"});
    client->send("SUBSCRIBE 10 b:0");
    rig.command("subscribe");
    cluster::SubscribeResult made;
    made.filters.resize(3);
    for (auto& filter : made.filters)
        filter.is_new = true;
    made.filters[2].is_new = false;
    rig.answer(subscribe.token, made);
    const FakePort::Sent undo = rig.command("unsubscribe");
    const cluster::CommandBody body = undo.body();
    // `b` was named again, and `c` had been there before.
    CHECK(std::get<cluster::Unsubscribe>(body).filters == std::vector<std::string_view>{"a"});
    rig.answer(undo.token, cluster::UnsubscribeResult{{mqtt::ReasonCode::Success}});
    CHECK(client->receive_nothing_more().empty());
}

TEST_CASE("A large SUBSCRIBE that is refused halfway is undone whole", "[R-4]") {
    constexpr std::size_t kSlice = 4096;
    FrontEndOptions options = FrontEndRig::anonymous();
    options.limits.decode.filters_per_packet_max = 2 * kSlice;
    FrontEndRig rig(options, true);
    const auto client = rig.durable_client("c1");
    std::string packet = "SUBSCRIBE 9";
    for (std::size_t i = 0; i <= kSlice; ++i)
        packet += " f" + std::to_string(i) + ":1";
    client->send(packet);
    const auto made = [](std::size_t count) {
        cluster::SubscribeResult result;
        result.filters.resize(count);
        for (auto& filter : result.filters)
            filter.is_new = true;
        return result;
    };
    const auto undone = [&rig] {
        const FakePort::Sent undo = rig.command("unsubscribe");
        return std::get<cluster::Unsubscribe>(undo.body()).filters.size();
    };
    rig.answer(rig.command("subscribe").token, made(kSlice));
    const FakePort::Sent late = rig.command("subscribe");
    rig.clock.skip(kTooLong);
    CHECK(client->receive(1).at(0).starts_with("SUBACK 9 0x83"));
    CHECK(undone() == kSlice);
    rig.answer(late.token, made(1));
    CHECK(undone() == 1);
}

TEST_CASE("SUBSCRIBE is answered when its own routes are shown, whoever waits for others",
          "[R-4]") {
    Rig rig;
    rig.port->hold_routes = true;
    const auto one = rig.memory_client("c1");
    const auto two = rig.memory_client("c2");
    const auto three = rig.memory_client("c3");
    one->send("SUBSCRIBE 1 a:1");
    REQUIRE(rig.until([&] { return rig.port->routes_asked.size() == 1; }));
    two->send("SUBSCRIBE 2 b:1 c:1");
    REQUIRE(rig.until([&] { return rig.port->routes_asked.size() == 3; }));
    three->send("SUBSCRIBE 3 a:1");
    const std::vector<uint64_t> asked = rig.port->routes_asked;
    const auto shown = [&](std::size_t which) {
        rig.arrive([&](cluster::LoopSink& sink) { sink.on_shown(asked.at(which)); });
    };
    shown(2);
    CHECK(two->receive_nothing_more().empty());
    shown(1);
    CHECK(two->receive(1) == Lines{"SUBACK 2 0x01 0x01"});
    CHECK(one->receive_nothing_more().empty());
    CHECK(three->receive_nothing_more().empty());
    shown(0);
    CHECK(one->receive(1) == Lines{"SUBACK 1 0x01"});
    CHECK(three->receive(1) == Lines{"SUBACK 3 0x01"});
    three->send("SUBSCRIBE 4 a:1");
    CHECK(three->receive(1) == Lines{"SUBACK 4 0x01"});
}

TEST_CASE("SUBSCRIBE of a memory session leaves nothing behind when its routes are not shown",
          "[R-4]") {
    Rig rig;
    const auto client = rig.memory_client("c");
    rig.port->hold_routes = true;
    client->send("SUBSCRIBE 9 a:1 $share/g/b:1");
    const FakePort::Sent join = rig.command("route");
    rig.clock.skip(kTooLong);
    CHECK(client->receive(1) == Lines{"SUBACK 9 0x83 0x83"});
    const FakePort::Sent leave = rig.command("route");
    const cluster::CommandBody body = leave.body();
    CHECK(std::get<cluster::Route>(body).remove);
    rig.copy(7, "a");
    CHECK(rig.port->taken_by_us.at(0).receivers == 0);
    rig.answer(join.token, cluster::RouteResult{});
    CHECK(client->receive_nothing_more().empty());
}

TEST_CASE("A filter that is named again outlives the refusal of the SUBSCRIBE before",
          "[R-4][G3]") {
    Rig rig;
    const auto client = rig.memory_client("c");
    rig.port->hold_routes = true;
    client->send("SUBSCRIBE 9 a:1");
    REQUIRE(rig.until([&] { return rig.port->routes_asked.size() == 1; }));
    rig.clock.skip(kTooLong / 2);
    rig.turn();
    client->send("SUBSCRIBE 10 a:1");
    rig.turn();
    rig.clock.skip(kTooLong / 2 + std::chrono::seconds(1));
    CHECK(client->receive(1) == Lines{"SUBACK 9 0x83"});
    rig.arrive([&](cluster::LoopSink& sink) { sink.on_shown(rig.port->routes_asked[0]); });
    CHECK(client->receive(1) == Lines{"SUBACK 10 0x01"});
    rig.finish_replays();
    rig.copy(7, "a");
    CHECK(client->receive(1).at(0).starts_with("PUBLISH a x qos=1"));
}

TEST_CASE("UNSUBSCRIBE without a quorum: 0x83, and the end for version 3, whose UNSUBACK says yes",
          "[R-4][MQTT-3.11.3-1]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    client->send("UNSUBSCRIBE 9 a b");
    const FakePort::Sent asked = rig.command("unsubscribe");
    const auto old = rig.open(mqtt::ProtocolVersion::V311);
    old->send("CONNECT id=c2");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(true, 2));
    CHECK(old->receive(1).size() == 1);
    old->send("UNSUBSCRIBE 9 a");
    rig.command("unsubscribe");
    rig.clock.skip(kTooLong);
    CHECK(client->receive(1) == Lines{"UNSUBACK 9 0x83 0x83"});
    CHECK(rig.until([&] { return old->ended(); }));
    rig.answer(asked.token,
               cluster::UnsubscribeResult{{mqtt::ReasonCode::Success, mqtt::ReasonCode::Success}});
    CHECK(client->receive_nothing_more().empty());
}

TEST_CASE("An UNSUBSCRIBE waits for the routes of an earlier SUBSCRIBE", "[R-4]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    client->send("SUBSCRIBE 8 a/+:1");
    const FakePort::Sent asked = rig.command("subscribe");
    client->send("UNSUBSCRIBE 9 a/b");
    CHECK(client->receive_nothing_more().empty());
    CHECK(rig.no_command());
    cluster::SubscribeResult made;
    made.filters.resize(1);
    rig.answer(asked.token, made);
    rig.command("unsubscribe");
}

TEST_CASE("A CONNECT that was refused is given up, and leaves no will if it was applied",
          "[G10][R-3][G6]") {
    const bool replaced = GENERATE(false, true);
    Rig rig;
    const auto client = rig.open();
    client->send("CONNECT v5 expiry=100 id=c1 will=w:gone");
    const FakePort::Sent sent = rig.command("attach");
    CHECK(rig.port->given_up.empty());
    rig.clock.skip(kTooLong);
    CHECK(client->receive(1).at(0).starts_with("CONNACK 0x88"));
    CHECK(rig.until([&] { return rig.port->given_up == std::vector<uint64_t>{sent.token}; }));
    cluster::AttachResult late = FrontEndRig::attached(true);
    late.replaced_will = replaced;
    rig.answer(sent.token, late);
    const cluster::CommandBody body = rig.command("detached").body();
    CHECK(std::get<cluster::Detached>(body).how ==
          (replaced ? cluster::DetachHow::Refused : cluster::DetachHow::Normal));
}

TEST_CASE("Who leaves before his CONNACK gives up the session he asked for", "[R-3]") {
    Rig rig;
    const auto client = rig.open();
    client->send("CONNECT v5 expiry=100 id=c1");
    const FakePort::Sent sent = rig.command("attach");
    client->socket().break_off();
    CHECK(rig.until([&] { return rig.port->given_up == std::vector<uint64_t>{sent.token}; }));
}

TEST_CASE("QoS 2 without a quorum: the client is closed and sends the same again, which is known",
          "[R-5][MQTT-4.3.3-10]") {
    const auto version = GENERATE(mqtt::ProtocolVersion::V311, mqtt::ProtocolVersion::V5);
    Rig rig;
    const auto client = rig.open(version);
    client->send(version == mqtt::ProtocolVersion::V5 ? "CONNECT v5 expiry=100 id=c1"
                                                      : "CONNECT id=c1");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(true));
    CHECK(client->receive(1).size() == 1);
    client->send("PUBLISH a x qos=2 id=5");
    rig.command("outbox-put");
    rig.clock.skip(kTooLong);
    CHECK(rig.until([&] { return client->ended(); }));
    rig.command("detached");  // and no release before it
    CHECK(rig.no_command());
}

TEST_CASE("A page of retained messages that does not come is asked for again", "[R-4]") {
    Rig rig;
    const auto client = rig.memory_client("c");
    rig.begin_replay(*client, "r:1");
    REQUIRE(rig.until([&] { return rig.port->queries.size() == 1; }));
    REQUIRE(rig.until([&] {
        rig.clock.skip(std::chrono::milliseconds(100));
        return rig.port->queries.size() == 2;
    }));
    CHECK(rig.port->queries[1].token != rig.port->queries[0].token);
    CHECK(rig.port->queries[1].at.shard == rig.port->queries[0].at.shard);
}

TEST_CASE("What CONNECT was not answered with comes when an earlier replay has ended", "[R-4]") {
    FrontEndRig rig;
    const auto client = rig.open();
    client->send("CONNECT v5 id=c1 expiry=50");
    cluster::AttachResult resumed = FrontEndRig::attached(true, 7, 3);
    const cluster::ReplayId id{Epoch(2), CommandNumber(5)};
    for (const char* filter : {"a", "b"})
        resumed.replays.push_back({filter, {id, ShardId(2), {}}});
    rig.answer(rig.command("attach").token, resumed);
    std::vector<std::string> asked;
    const auto page = [&](std::optional<std::string> then) {
        REQUIRE(rig.until([&] { return rig.port->queries.size() > asked.size(); }));
        const cluster::RetainedQuery& query = rig.port->queries.at(asked.size());
        asked.push_back(query.filter);
        cluster::RetainedPage last;
        last.token = query.token;
        last.noted = true;
        if (then) last.then = cluster::OwedReplay{*then, {id, ShardId(2), {}}};
        rig.arrive([&](cluster::LoopSink& sink) { sink.on_retained(last); });
    };
    page("b");
    page("c");
    page(std::nullopt);
    CHECK(asked == std::vector<std::string>{"a", "b", "c"});
    CHECK(rig.port->queries.size() == 3);
}

TEST_CASE(
    "A session is free when its lost connection's publishes have arrived, or after two seconds",
    "[G5]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    rig.port->unanswered = true;
    client->socket().break_off();
    REQUIRE(rig.until([&] { return !rig.port->gone.empty(); }));
    cluster::LetGoRequest request{shard_of("c1", 4), {}};
    request.let_go.session = SessionId(1);
    request.let_go.connection.incarnation = rig.port->incarnation();
    rig.front_end.sessions().on_let_go(request);
    CHECK(rig.port->commands.empty());
    rig.port->unanswered = GENERATE(false, true);
    CHECK(rig.front_end.client(0) != nullptr);  // a stop waits for it
    rig.front_end.sessions().tick(rig.front_end.now() + LoopTime(rig.port->unanswered ? 2000 : 0));
    REQUIRE(rig.port->commands.size() == 1);
    rig.command("detached");
}

TEST_CASE("Who leaves before CONNACK takes nothing from the connection that holds the session",
          "[R-2]") {
    Rig rig;
    const auto client = rig.open();
    client->send("CONNECT v5 id=c1");
    rig.command("attach");
    client->socket().break_off();
    REQUIRE(rig.until([&] { return !rig.port->given_up.empty(); }));
    CHECK(rig.port->gone.empty());
}

TEST_CASE("A PUBACK waits for the next tick, a PUBREC for nothing", "[R-6]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    SessionDesk& desk = rig.front_end.sessions();
    const auto acknowledge = [&](uint64_t number, AckKind kind) {
        desk.acknowledge(*rig.front_end.client(0), MessageNumber(number), kind);
        desk.end_turn();
        return rig.port->commands.size();
    };
    CHECK(acknowledge(1, AckKind::Puback) == 0);
    desk.tick(rig.front_end.now());
    CHECK(acknowledge(2, AckKind::Puback) == 1);
    CHECK(acknowledge(3, AckKind::Pubrec) == 2);
    CHECK(std::get<cluster::Ack>(rig.port->commands.back().body()).items.size() == 2);
}

TEST_CASE("Loop and leader share the time that an acknowledgement may wait", "[G5]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    SessionDesk& desk = rig.front_end.sessions();
    auto& subscriber = *rig.front_end.client(0);
    const auto waited = [&](AckKind kind, int ms) {
        desk.acknowledge(subscriber, MessageNumber(1), kind);
        subscriber.extras().acks_since -= LoopTime(ms);
        desk.end_turn();
    };
    const auto leader_may_wait_ms = [&]() -> int64_t {
        REQUIRE(rig.port->commands.size() == 1);
        return static_cast<int64_t>(rig.port->commands[0].token >> cluster::kAckDelayShift);
    };
    SECTION("it leaves with publishes for its leader's node, once it has gathered others") {
        rig.port->addressed = true;
        waited(AckKind::Pubcomp, 0);
        CHECK(rig.port->commands.empty());
        desk.tick(rig.front_end.now());
        CHECK(leader_may_wait_ms() == 90);
        rig.port->commands.clear();
        waited(AckKind::Puback, 40);
        CHECK(leader_may_wait_ms() == 50);
    }
    SECTION("the tick sends it with what is left") {
        rig.port->addressed = false;
        waited(AckKind::Puback, 99);
        CHECK(rig.port->commands.empty());
        desk.tick(rig.front_end.now());
        CHECK(leader_may_wait_ms() == 0);
    }
    SECTION("a PUBREC waits nowhere") {
        waited(AckKind::Pubrec, 0);
        CHECK(leader_may_wait_ms() == 0);
    }
}

TEST_CASE("No PUBACK waits behind an UNSUBSCRIBE", "[R-6]") {
    Rig rig;
    const auto client = rig.durable_client("c1");
    rig.deliver(1, mqtt::QoS::AtLeastOnce);
    CHECK(client->receive(1).size() == 1);
    client->send("PUBACK 2");
    client->send("UNSUBSCRIBE 9 $share/g/t");
    rig.command("ack");
    rig.command("unsubscribe");
}

TEST_CASE("An UNSUBSCRIBE waits for room in its lane", "[G3]") {
    Rig rig;
    const auto old = rig.open(mqtt::ProtocolVersion::V311);
    old->send("CONNECT id=c2");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(true, 2));
    CHECK(old->receive(1).size() == 1);
    rig.port->full_lanes.insert(shard_of("c2", 4));
    old->send("UNSUBSCRIBE 9 a");
    CHECK(old->receive_nothing_more().empty());
    rig.port->full_lanes.clear();
    rig.arrive([](cluster::LoopSink& sink) { sink.on_credit(); });
    rig.command("unsubscribe");
    CHECK(!old->ended());
}

}  // namespace quorate::broker::test
