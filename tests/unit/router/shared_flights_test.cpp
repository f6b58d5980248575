// A shared group of connections on other nodes: what links lose, and nodes that end.
#include "cluster/exchange/parcel_codec.h"
#include "cluster/worker/leader/shared_leader.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/led_shard.h"

namespace quorate::cluster::testing {
namespace {

constexpr const char* kGroup = "g/t";
constexpr const char* kFilter = "$share/g/t";
const NodeId kAway(2);
const Incarnation kThere = make_incarnation(kAway, 3);
using Texts = std::vector<std::string>;

// Of what left for other nodes, what is for members of shared groups.
std::vector<SharedDelivery> for_members(Others& others) {
    std::vector<SharedDelivery> out;
    for (const auto& [to, item] : std::exchange(others.sent, {})) {
        RecordReader in(item);
        const auto address = read_address(in);
        if (!address || address->kind != ParcelAddress::Kind::Loop) continue;
        const auto parcel = decode_loop_parcel(in.rest());
        REQUIRE(parcel.ok());
        out.insert(out.end(), (*parcel)->shared.begin(), (*parcel)->shared.end());
    }
    return out;
}

struct Setup {
    Setup() {
        others.peers.learn(kAway, kThere, kThere);
        others.peers.link_began(kAway);
        leader.start(Term(4));
        node.turn();
        others.sent.clear();
    }

    [[nodiscard]] static ConnectionRef away(uint32_t slot) { return {kThere, LoopId(0), slot, 1}; }
    void connection(const ConnectionRef& who) {
        node.member(kFilter, Destination::to_connection(who), ++serial, false,
                    mqtt::QoS::ExactlyOnce);
        leader.touch(kGroup);
        work();
    }
    void publish(std::string_view payload, mqtt::QoS qos = mqtt::QoS::AtLeastOnce) {
        const std::string bytes = flat("t", payload, qos);
        GroupPublish publish;
        publish.group = {ShardId(0), kGroup};
        publish.message = SharedBytes(as_bytes(bytes));
        leader.publish(publish, node.shard.state());
    }
    void settle(const SharedDelivery& delivery, SharedAck::Kind kind = SharedAck::Kind::Settled) {
        leader.ack({ShardId(0), delivery.ticket, kind, {}, delivery.term});
        work();
    }
    void work() { REQUIRE(leader.work(node.shard.state(), node.shard.now).ok()); }

    // Ends the turn; what left for the loop of the other node.
    Texts sent() {
        node.turn();
        Texts out;
        deliveries.clear();
        for (const SharedDelivery& delivery : for_members(others))
            note(delivery, out);
        for (const auto& parcel : node.to_loop) {
            for (const SharedDelivery& delivery : parcel->shared)
                note(delivery, out);
        }
        return out;
    }
    void note(const SharedDelivery& delivery, Texts& out) {
        const auto message = mqtt::decode_message(delivery.message.text());
        REQUIRE(message.has_value());
        out.push_back(std::to_string(delivery.connection.slot) + ":" +
                      std::string(message->payload));
        deliveries.push_back(delivery);
    }

    Others others;
    Node node{{}, &others.nodes};
    std::vector<OutboxNumber> done;
    std::vector<SharedDelivery> deliveries;
    uint64_t serial = 0;
    SharedLeader leader{
        ShardId(0),
        node.router,
        {},
        [](const CommandBody&, uint64_t) {},
        [this](const OutboxTarget&, OutboxNumber number, HandedOver) { done.push_back(number); },
        [] { return ClusterTime(); }};
};

OutboxSource source(uint64_t number) {
    OutboxSource out;
    out.stream = {ShardId(0), Generation(1), {OutboxTargetKind::Topic, ShardId(0), {}, {}}};
    out.number = OutboxNumber(number);
    return out;
}

TEST_CASE("What a link may have lost is sent again under the same name, until it is settled",
          "[R-5]") {
    Setup setup;
    setup.connection(Setup::away(1));
    for (const char* payload : {"a", "b", "c"})
        setup.publish(payload);
    CHECK(setup.sent() == Texts{"1:a", "1:b", "1:c"});
    const auto first = setup.deliveries;
    CHECK(first[2].number == 3);
    CHECK(first[2].term == Term(4));
    setup.settle(first[0]);
    setup.leader.peers_changed({kAway});
    CHECK(setup.sent() == Texts{"1:b", "1:c"});
    CHECK(setup.deliveries[0].number == 2);
    CHECK(setup.deliveries[0].ticket == first[1].ticket);
    CHECK(setup.deliveries[0].done == 1);
    setup.leader.peers_changed({NodeId(7)});
    CHECK(setup.sent().empty());
}

TEST_CASE("When a link begins anew, its shard's leader sends a member what was under way on it",
          "[R-5]") {
    Others others;
    others.peers.learn(kAway, kThere, kThere);
    others.peers.link_began(kAway);
    LedShard shard(&others.nodes);
    Route member;
    member.filter = kFilter;
    member.destination = Destination::to_connection(Setup::away(1));
    member.best_qos = mqtt::QoS::AtLeastOnce;
    member.serial = RouteSerial(1);
    REQUIRE(shard.code(shard.ask(member)) == AnswerCode::Applied);
    WorkerParcel parcel;
    const std::string bytes = flat("t", "a");
    GroupPublish publish;
    publish.group = {ShardId(0), kGroup};
    publish.message = SharedBytes(as_bytes(bytes));
    parcel.groups.push_back(std::move(publish));
    shard.node().router.receive(parcel);
    shard.settle();
    const auto lost = for_members(others);
    REQUIRE(lost.size() == 1);
    shard.settle();
    CHECK(for_members(others).empty());
    others.peers.link_began(kAway);
    shard.settle();
    const auto again = for_members(others);
    REQUIRE(again.size() == 1);
    CHECK(again.front().number == lost.front().number);
    CHECK(again.front().ticket == lost.front().ticket);
}

TEST_CASE("A ticket of an earlier leader settles nothing", "[R-0]") {
    Setup setup;
    setup.connection(Setup::away(1));
    setup.publish("a");
    (void)setup.sent();
    SharedDelivery old = setup.deliveries.at(0);
    old.term = Term(3);
    setup.settle(old);
    setup.leader.peers_changed({kAway});
    CHECK(setup.sent() == Texts{"1:a"});
}

TEST_CASE("When a node ends, QoS 1 that its connections had goes to others, and QoS 2 ends",
          "[R-1][MQTT-4.8.2-4][MQTT-4.8.2-5]") {
    Setup setup;
    setup.connection(Setup::away(1));
    setup.publish("one");
    setup.publish("two", mqtt::QoS::ExactlyOnce);
    CHECK(setup.sent().size() == 2);
    setup.connection(Node::connection(9));
    setup.others.peers.learn(kAway, Incarnation(), kThere.next());
    setup.node.turn();
    setup.leader.peers_changed({});
    setup.work();
    CHECK(setup.sent() == Texts{"9:one"});
    CHECK(setup.leader.drops().counts[DropReason::SessionEnded] == 1);
}

TEST_CASE("Room that a broken link may have told is asked for again", "[R-9]") {
    Setup setup;
    setup.connection(Setup::away(1));
    setup.publish("a");
    (void)setup.sent();
    setup.settle(setup.deliveries.at(0), SharedAck::Kind::NoRoom);
    setup.work();
    const auto again = setup.sent();
    for (int i = 0; i < 40; ++i)
        setup.publish("x");
    const std::size_t without = again.size() + setup.sent().size();
    setup.leader.peers_changed({kAway});
    setup.work();
    CHECK(setup.sent().size() > without);
}

TEST_CASE("A picked message is named by its shard's outbox, for the next leader", "[R-5]") {
    Setup setup;
    setup.connection(Setup::away(1));
    const std::string bytes = flat("t", "m");
    OutboxEntryView entry;
    entry.group = kGroup;
    entry.message = *mqtt::decode_message(bytes);
    entry.source = source(4);
    entry.member = Destination::to_connection(Setup::away(1));
    setup.leader.send_picked({}, entry, SharedBytes(as_bytes(bytes)));
    CHECK(setup.sent() == Texts{"1:m"});
    REQUIRE(setup.deliveries.at(0).source);
    CHECK(setup.deliveries.at(0).source->number == OutboxNumber(4));
    setup.settle(setup.deliveries.at(0));
    CHECK(setup.done == std::vector<OutboxNumber>{OutboxNumber(4)});
}

}  // namespace
}  // namespace quorate::cluster::testing
