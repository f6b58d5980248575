// What the leader of a shard sends and to whom, above all among other nodes: when its term begins,
// and when it is over before what it has read arrives.
#include <algorithm>
#include <string>
#include <vector>

#include "cluster/exchange/announcements.h"
#include "cluster/exchange/parcel_address.h"
#include "cluster/exchange/parcel_codec.h"
#include "cluster/group/group_post.h"
#include "cluster/stream/owner_gate.h"
#include "tests/unit/router/led_shard.h"

namespace quorate::cluster::testing {
namespace {

constexpr NodeId kOther(2);
const ShardId kHere(0);
const ShardId kThere(1);

// What reached the other node, in order: that somebody leads here, and entries of an outbox.
std::vector<std::string> told(Others& others) {
    std::vector<std::string> out;
    for (const auto& [to, item] : std::exchange(others.sent, {})) {
        CHECK(to == kOther);
        RecordReader in(item);
        if (decode_announcement(item)) {
            out.emplace_back("leads");
        } else if (read_address(in)) {
            const auto parcel = decode_worker_parcel(in.rest());
            REQUIRE(parcel.ok());
            for (const HandOver& entry : (*parcel)->hand_overs) {
                const auto message = mqtt::decode_message(entry.message.text());
                REQUIRE(message.has_value());
                out.emplace_back(message->payload);
            }
        }
    }
    return out;
}

std::string topic_of(ShardId shard, const ShardLayout& layout) {
    std::string topic = "t";
    while (shard_of_topic(topic, layout) != shard)
        topic += "t";
    return topic;
}

TEST_CASE("A new leader hands nothing over before others know that it leads: they answer nobody",
          "[remote][R-5]") {
    Others others;
    const Incarnation other = make_incarnation(kOther, 1);
    others.peers.learn(kOther, other, other);
    others.leaders.learn(group_of(kThere), Term(1), kOther);
    LedShard shard(&others.nodes, 2);
    const AttachResult session = shard.attach("c");
    const std::string topic = topic_of(kThere, shard.node().router.layout());
    shard.ask(OutboxPut{session.session, session.epoch, PacketId(1),
                        flat(topic, "owed", mqtt::QoS::ExactlyOnce)});
    CHECK(told(others).back() == "owed");

    const Term now = shard.runner().term();
    shard.runner().on_follower(now.next());
    shard.runner().on_leader(now.next().next());
    shard.turn();
    CHECK(told(others).empty());
    shard.settle();
    CHECK(told(others) == std::vector<std::string>{"leads", "owed"});
}

TEST_CASE("Whom to answer is announced before the first parcel of a large outbox leaves",
          "[remote][R-5][R-9]") {
    Others others;
    const Incarnation other = make_incarnation(kOther, 1);
    others.peers.learn(kOther, other, other);
    LedShard shard(&others.nodes, 2);
    const AttachResult session = shard.attach("c");
    const std::string topic = topic_of(kThere, shard.node().router.layout());
    const std::string payload(RemoteOutbound::kParcelBytes, 'x');
    for (uint16_t id = 1; id <= 3; ++id)
        shard.ask(OutboxPut{session.session, session.epoch, PacketId(id),
                            flat(topic, payload, mqtt::QoS::ExactlyOnce)});
    others.leaders.learn(group_of(kThere), Term(1), kOther);
    const Term now = shard.runner().term();
    shard.runner().on_follower(now.next());
    (void)told(others);
    shard.runner().on_leader(now.next().next());
    shard.settle();
    const std::vector<std::string> order = told(others);
    REQUIRE(order.size() == 4);
    CHECK(order.front() == "leads");
}

TEST_CASE("Most of a gate stays free of publishes for a shard that has no quorum", "[R-3][R-9]") {
    Others others;
    LedShard shard(&others.nodes, 2);
    const std::string topic = topic_of(kHere, shard.node().router.layout());
    const Destination to = GENERATE(false, true) ? Destination::to_group(kThere, "g/t")
                                                 : Destination::to_shard(kThere);
    shard.ask(Route{topic, to, mqtt::QoS::AtLeastOnce, false, RouteSerial(1)});
    WorkerParcel publishes;
    mqtt::MessageView message;
    message.topic = topic;
    message.qos = mqtt::QoS::AtLeastOnce;
    constexpr Ticket kMany = OwnerGate::kOpenMax / 8;
    for (Ticket ticket = 1; ticket <= kMany; ++ticket)
        publishes.owned.add(ticket, 0, message);
    shard.node().router.receive(publishes);
    shard.turn();
    uint64_t refused = 0;
    for (const auto& parcel : shard.node().to_loop) {
        for (const TakenBatch::Taken& taken : parcel->taken.taken)
            refused += taken.code == mqtt::ReasonCode::QuotaExceeded ? 1 : 0;
    }
    CHECK(refused >= kMany / 2);
    CHECK(refused < kMany);
}

TEST_CASE("What an owner sends as QoS 0 reaches also who has subscribed for more since",
          "[R-4][MQTT-3.8.4-4]") {
    LedShard shard;
    const AttachResult modest = shard.attach("modest");
    Subscribe subscribe = subscribe_to(modest, "t");
    subscribe.requests.at(0).qos = mqtt::QoS::AtMostOnce;
    shard.ask(subscribe);
    const AttachResult careful = shard.attach("careful");
    shard.ask(subscribe_to(careful, "t"));
    mqtt::MessageView message;
    message.topic = "t";
    message.qos = mqtt::QoS::AtLeastOnce;
    shard.runner().publish_live(message);
    shard.turn();
    std::vector<SessionId> reached;
    for (const auto& parcel : shard.node().to_loop) {
        parcel->deliveries.for_each(
            [&](const DeliveryView& delivery) { reached.push_back(delivery.session); });
    }
    CHECK(reached == std::vector<SessionId>{modest.session, careful.session});
}

// The Replay that the worker has sent since its last turn.
std::optional<CommandHeader> replay_sent(const Node& node) {
    for (const auto& [group, command] : node.commands()) {
        if (std::holds_alternative<Replay>(command.body)) return command.header;
    }
    return std::nullopt;
}

TEST_CASE(
    "A retained page of a leader that was deposed meanwhile is read again where its shard is "
    "led now",
    "[remote][R-0][R-4][G4]") {
    Others others;
    LedShard shard(&others.nodes);
    const AttachResult session = shard.attach("c");
    const std::string value = flat("t", "old", mqtt::QoS::AtLeastOnce, true);
    shard.ask(Retain{value});
    Subscribe subscribe = subscribe_to(session, "t");
    subscribe.requests.at(0).replay = true;
    const uint64_t asked = shard.ask(subscribe);
    REQUIRE(shard.code(asked) == AnswerCode::Applied);
    const auto& granted = std::get<SubscribeResult>(shard.answers[asked].result).filters.at(0);

    WorkerParcel question;
    RetainedQuery query;
    query.token = 7;
    query.filter = "t";
    query.at = {kHere, {}};
    query.durable =
        RetainedQuery::Durable{kHere, session.session, "t", granted.replay, {kHere, {}}, {}};
    query.room = 5;
    question.retained.push_back(query);
    shard.node().router.receive(question);
    shard.turn();
    const auto header = replay_sent(shard.node());
    REQUIRE(header);
    CHECK(header->fence == SourceFence{kHere, shard.runner().term()});

    // The session's shard has heard a later leader.
    WorkerParcel refusal;
    GroupAnswer answer;
    answer.group = group_of(kHere);
    answer.answer.code = AnswerCode::StaleSource;
    answer.answer.lane = header->lane;
    answer.answer.number = header->number;
    refusal.answers.push_back(answer);
    shard.node().router.receive(refusal);
    shard.turn();
    REQUIRE(shard.pages.size() == 1);
    CHECK(shard.pages.at(0).token == 7);
    REQUIRE(shard.pages.at(0).next);
    CHECK(shard.pages.at(0).next->shard == kHere);
    CHECK_FALSE(shard.pages.at(0).noted);
}

TEST_CASE("A newer value does not overtake a retained page that is on its way to a session",
          "[R-4][G4]") {
    Others others;
    const bool alone = GENERATE(false, true);
    LedShard shard(alone ? nullptr : &others.nodes);
    const AttachResult session = shard.attach("c");
    const std::string value = flat("t", "older", mqtt::QoS::AtLeastOnce, true);
    Retain retain;
    retain.message = value;
    shard.ask(retain);
    Subscribe subscribe = subscribe_to(session, "t");
    subscribe.requests.at(0).qos = mqtt::QoS::AtMostOnce;
    subscribe.requests.at(0).replay = true;
    const uint64_t asked = shard.ask(subscribe);
    REQUIRE(shard.code(asked) == AnswerCode::Applied);
    const auto& granted = std::get<SubscribeResult>(shard.answers[asked].result).filters.at(0);

    WorkerParcel question;
    RetainedQuery query;
    query.token = 7;
    query.filter = "t";
    query.at = {kHere, {}};
    query.durable =
        RetainedQuery::Durable{kHere, session.session, "t", granted.replay, {kHere, {}}, {}};
    query.room = 5;
    question.retained.push_back(query);
    shard.node().router.receive(question);
    shard.turn();
    REQUIRE(replay_sent(shard.node()));
    const auto page = std::exchange(shard.node().to_worker, {});

    auto publish = std::make_unique<WorkerParcel>();
    mqtt::MessageView newer;
    newer.topic = "t";
    newer.payload = "newer";
    publish->owned.add(0, 0, newer);
    shard.node().router.exchange().post(WorkerId(0), std::move(publish));
    std::vector<std::string> heard;
    const auto turns = [&] {
        for (int turn = 0; turn < 6; ++turn) {
            for (const auto& parcel : std::exchange(shard.node().to_worker, {}))
                shard.node().router.receive(*parcel);
            shard.turn();
            for (const auto& parcel : shard.node().to_loop) {
                parcel->deliveries.for_each([&](const DeliveryView& delivery) {
                    heard.emplace_back(delivery.message.payload);
                });
            }
        }
    };
    turns();
    CHECK(heard.empty());
    for (const auto& parcel : page)
        shard.node().router.receive(*parcel);
    turns();
    CHECK(heard == std::vector<std::string>{"older", "newer"});
}

TEST_CASE("A new leader of a shared group hears which of its durable members are connected",
          "[MQTT-4.8.2-3]") {
    LedShard led;
    const AttachResult here = led.attach("here");
    const AttachResult away = led.attach("away");
    for (const AttachResult& member : {here, away}) {
        Subscribe body;
        body.session = member.session;
        body.epoch = member.epoch;
        body.requests.push_back({"$share/g/t", mqtt::QoS::AtLeastOnce});
        led.ask(body);
    }
    Detached left;
    left.session = away.session;
    left.epoch = away.epoch;
    REQUIRE(led.code(led.ask(left)) == AnswerCode::Applied);
    led.runner().moved(group_of(ShardId(0)));
    led.turn();
    std::vector<Destination> told;
    for (const auto& parcel : led.node().to_worker) {
        for (const SharedPresence& presence : parcel->presence) {
            CHECK(presence.connected);
            told.push_back(presence.member);
        }
    }
    CHECK(told == std::vector<Destination>{Destination::to_session(ShardId(0), here.session)});
}

TEST_CASE("A command that no link takes is refused, and what is behind it goes on", "[R-3][R-9]") {
    Others others;
    LedShard led(&others.nodes);
    const std::string large(GroupPost::kLargestFragmented, 'x');
    CHECK(led.code(led.ask(EndSession{large})) == AnswerCode::LimitExceeded);
    CHECK(led.attach("c").session != SessionId());
}

TEST_CASE("A leader that finds a queued message damaged stops leading: others have it", "[G1]") {
    LedShard led;
    const AttachResult session = led.attach("c");
    REQUIRE(led.code(led.ask(subscribe_to(session, "t"))) == AnswerCode::Applied);
    // Too large for both to be kept in memory.
    for (const char* first : {"one", "two"}) {
        const std::string message = flat("t", first + std::string(3U << 19U, 'x'));
        REQUIRE(led.code(led.ask(Enqueue{message, {}, {}})) == AnswerCode::Applied);
    }
    led.damage("onexxx");
    CHECK(led.health() == GroupHealth::Sound);
    led.runner().want({ShardId(0), session.session, session.epoch, MessageNumber(1), 10, 0, 1000});
    led.settle();
    CHECK(led.health() == GroupHealth::Failed);
    CHECK_FALSE(led.runner().leading());
}

TEST_CASE("What a shared group's leader answers from memory waits for a round, which needs a turn",
          "[remote][R-1]") {
    Others others;
    LedShard shard(&others.nodes);
    const auto answered = [&] {
        return std::ranges::any_of(shard.node().to_loop,
                                   [](const auto& parcel) { return !parcel->taken.taken.empty(); });
    };
    const SharedBytes message(as_bytes(flat("t", "m", mqtt::QoS::AtLeastOnce)));
    shard.runner().publish_group({local_port(PortId(0)), {kHere, "g/t"}, 7, message, std::nullopt});
    CHECK(shard.node().router.end_turn());
    shard.node().turn();
    CHECK_FALSE(answered());
    shard.turn();
    CHECK(answered());
}

TEST_CASE("A leader keeps nothing for the incarnations of a node that have ended", "[R-0][R-5]") {
    Others others;
    LedShard shard(&others.nodes);
    const AttachResult durable = shard.attach("durable");
    shard.ask(Route{"$share/g/t", Destination::to_session(kHere, durable.session),
                    mqtt::QoS::AtLeastOnce, false, RouteSerial(1)});
    shard.ask(EnqueueGroup{"g/t", flat("t", "m"), {}});
    std::size_t positions = 0;
    for (uint32_t start = 1; start <= 20; ++start) {
        const Incarnation peer = make_incarnation(kOther, start);
        others.peers.learn(kOther, peer, peer);
        shard.ask(Route{"$share/g/t", Destination::to_connection({peer, LoopId(0), 1, 1}),
                        mqtt::QoS::AtLeastOnce, false, RouteSerial(1)});
        shard.ask(EnqueueGroup{"g/t", flat("t", "m"), {}});
        REQUIRE(std::ranges::count(shard.state().outbox_targets(), peer, &OutboxTarget::node) == 1);
        if (start == 1) positions = shard.runner().outbox_positions();
        CHECK(shard.runner().outbox_positions() == positions);
        CHECK(shard.state().attached_incarnations() == std::vector{Node::kIncarnation, peer});
    }
}

TEST_CASE("A follower keeps nothing for shared groups whose members have left", "[R-5]") {
    LedShard shard;
    shard.runner().on_follower(shard.runner().term());
    const Destination member = Destination::to_connection(Node::connection(1));
    for (const bool leaves : {false, true}) {
        shard.ask(Route{"$share/g/t", member, mqtt::QoS::AtLeastOnce, leaves,
                        RouteSerial(leaves ? 2 : 1)});
        REQUIRE(shard.state().groups().size() == (leaves ? 0U : 1U));
    }
    CHECK(shard.runner().shared().idle());
}

TEST_CASE("A drop is counted by the leader of its entry's term, also after it has stepped down",
          "[G1]") {
    LedShard shard;
    const Destination member = Destination::to_session(kHere, shard.attach("durable").session);
    uint64_t serial = 0;
    const auto drop_one = [&] {
        shard.ask(
            Route{"$share/g/t", member, mqtt::QoS::AtLeastOnce, false, RouteSerial(++serial)});
        shard.ask(EnqueueGroup{"g/t", flat("t", "m"), {}});
        shard.ask(Route{"$share/g/t", member, mqtt::QoS::AtLeastOnce, true, RouteSerial(++serial)});
    };
    shard.runner().on_follower(shard.runner().term());
    drop_one();
    CHECK(shard.runner().counted().dropped[DropReason::SessionEnded] == 1);

    shard.runner().on_follower(Term());  // so the next entries are of a later leader
    drop_one();
    REQUIRE(shard.state().counters().dropped[DropReason::SessionEnded] == 2);
    CHECK(shard.runner().counted().dropped[DropReason::SessionEnded] == 1);
}

}  // namespace
}  // namespace quorate::cluster::testing
