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
    // An entry of the outbox, picked for the connection in slot 1 of the other node.
    void pick(std::string_view payload) {
        const std::string bytes = flat("t", payload);
        OutboxEntryView entry;
        entry.group = kGroup;
        entry.message = *mqtt::decode_message(bytes);
        entry.source.number = OutboxNumber(++picked);
        entry.member = Destination::to_connection(away(1));
        leader.send_picked({}, entry, SharedBytes(as_bytes(bytes)));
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
    uint64_t picked = 0;
    uint64_t picks_proposed = 0;
    SharedLeader leader{
        ShardId(0),
        node.router,
        {},
        [this](const CommandBody& body, uint64_t) {
            const auto* run = std::get_if<GroupPick>(&body);
            picks_proposed += run != nullptr ? 1 + run->further.size() : 1;
        },
        [this](const OutboxTarget&, OutboxNumber number, HandedOver) { done.push_back(number); },
        [] { return ClusterTime(); }};
};

TEST_CASE("What a link may have lost is sent again under the same name, until it is settled",
          "[R-5]") {
    Setup setup;
    setup.connection(Setup::away(1));
    for (const char* payload : {"a", "b", "c"})
        setup.pick(payload);
    CHECK(setup.sent() == Texts{"1:a", "1:b", "1:c"});
    const auto first = setup.deliveries;
    CHECK(first[2].number == 3);
    CHECK(first[2].term == Term(4));
    setup.settle(first[0]);
    for (const PickedFlight& flight : setup.leader.picked_flights(kThere))
        setup.leader.resend_picked(flight.ticket, first.at(flight.number.value() - 1).message);
    CHECK(setup.sent() == Texts{"1:b", "1:c"});
    CHECK(setup.deliveries[0].number == 2);
    CHECK(setup.deliveries[0].ticket == first[1].ticket);
    CHECK(setup.deliveries[0].done == 1);
    CHECK(setup.leader.picked_flights(make_incarnation(NodeId(7), 1)).empty());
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
    setup.pick("a");
    (void)setup.sent();
    SharedDelivery old = setup.deliveries.at(0);
    old.term = Term(3);
    setup.settle(old);
    CHECK(setup.done.empty());
    CHECK(setup.leader.picked_flights(kThere).size() == 1);
}

TEST_CASE("When a node ends, what its connections had is left to the shard's NodeDown", "[R-1]") {
    Setup setup;
    setup.connection(Setup::away(1));
    setup.pick("one");
    CHECK(setup.sent().size() == 1);
    setup.connection(Node::connection(9));
    setup.others.peers.learn(kAway, Incarnation(), kThere.next());
    setup.node.turn();
    setup.leader.peers_changed({});
    setup.work();
    CHECK(setup.leader.picked_flights(kThere).empty());
    CHECK(setup.sent().empty());
    CHECK(setup.done.empty());
}

TEST_CASE("Room that a broken link may have told is asked for again", "[R-9]") {
    Setup setup;
    setup.connection(Setup::away(1));
    for (int i = 0; i < 40; ++i) {
        setup.node.shard.apply(
            setup.node.shard.header(),
            EnqueueGroup{.group = kGroup, .message = flat("t", "x"), .source = {}, .always = true},
            false);
    }
    setup.leader.touch(kGroup);
    setup.work();
    const uint64_t window = SharedLeaderOptions().member_window;
    REQUIRE(setup.picks_proposed == window);
    setup.pick("x");
    (void)setup.sent();
    setup.settle(setup.deliveries.at(0), SharedAck::Kind::NoRoom);
    CHECK(setup.picks_proposed == window);
    setup.leader.peers_changed({kAway});
    setup.work();
    CHECK(setup.picks_proposed == window + 1);
}

TEST_CASE("A picked message is named by its shard's outbox, for the next leader", "[R-5]") {
    Setup setup;
    setup.connection(Setup::away(1));
    setup.pick("m");
    CHECK(setup.sent() == Texts{"1:m"});
    REQUIRE(setup.deliveries.at(0).source);
    CHECK(setup.deliveries.at(0).source->number == OutboxNumber(1));
    setup.settle(setup.deliveries.at(0));
    CHECK(setup.done == std::vector<OutboxNumber>{OutboxNumber(1)});
}

}  // namespace
}  // namespace quorate::cluster::testing
