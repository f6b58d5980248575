// A large payload on its way to many durable sessions: from the queues, and across links.
#include <string>

#include "cluster/exchange/live_ticket.h"
#include "cluster/worker/leader/session_feed.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/node.h"
#include "tests/unit/router/two_nodes.h"

namespace quorate::cluster::testing {
namespace {

constexpr std::size_t kLargeBytes = 500'000;

struct SharingNodes {
    // One turn with QoS 0 for so many sessions on the other node. Returns the bytes on the link.
    std::size_t send(char fill, int sessions = 1) {
        const SharedBytes payload = from.worker->payloads().share(std::string(kLargeBytes, fill));
        for (int i = 0; i < sessions; ++i) {
            DeliveryView delivery;
            delivery.connection = {to.incarnation, LoopId(0), 4, 5};
            delivery.message.topic = "t";
            delivery.message.payload = payload.text();
            delivery.payload = &payload;
            from.worker->pass_live(delivery);
        }
        from.worker->flush();
        std::size_t bytes = 0;
        for (const auto& [node, item] : from.sent)
            bytes += item.size();
        return bytes;
    }
    // The first byte of each payload that arrives whole.
    std::string receive() {
        deliver(from, to);
        std::vector<std::unique_ptr<LoopParcel>> mail;
        to.exchange_.mailbox(LoopId(0)).take(mail);
        std::string fills;
        for (const auto& parcel : mail) {
            parcel->deliveries.for_each([&](const DeliveryView& delivery) {
                const std::string_view payload = delivery.message.payload;
                if (!payload.empty() && payload == std::string(kLargeBytes, payload[0]))
                    fills += payload[0];
            });
        }
        return fills;
    }

    TestNode from{1};
    TestNode to{2};
};

TEST_CASE("A payload crosses a link once for all its sessions and turns", "[remote][R-9]") {
    SharingNodes nodes;
    CHECK(nodes.send('a', 5) < kLargeBytes + 1'000);
    CHECK(nodes.receive() == "aaaaa");
    CHECK(nodes.send('a', 2) < 1'000);
    CHECK(nodes.receive() == "aa");
}

TEST_CASE("A payload that has left the link's window is sent again", "[remote][R-9]") {
    SharingNodes nodes;
    for (char fill = 'a'; fill <= 'z'; ++fill) {
        (void)nodes.send(fill);
        CHECK(nodes.receive() == std::string(1, fill));
    }
    CHECK(nodes.send('y') < 1'000);
    CHECK(nodes.receive() == "y");
    CHECK(nodes.send('a') > kLargeBytes);
    CHECK(nodes.receive() == "a");
}

TEST_CASE("A parcel whose payload was lost is dropped, and a new link mends that", "[remote]") {
    SharingNodes nodes;
    (void)nodes.send('a');
    nodes.from.sent.clear();
    (void)nodes.send('a');
    REQUIRE(nodes.from.sent.size() == 1);
    CHECK(nodes.to.ingress.arrived(nodes.from.incarnation, nodes.from.sent[0].second) ==
          Ingress::Outcome::Incomplete);
    CHECK(nodes.receive().empty());
    nodes.from.peers.link_began(NodeId(2));
    (void)nodes.send('a');
    CHECK(nodes.receive() == "a");
}

TEST_CASE("Payloads of a sender that has fallen silent are freed", "[remote]") {
    SharingNodes nodes;
    (void)nodes.send('a');
    (void)nodes.receive();
    ReceivedPayloads& payloads = nodes.to.ingress.payloads();
    payloads.expire(std::chrono::seconds(0));
    payloads.expire(ReceivedPayloads::kKeep);
    CHECK(payloads.any());
    payloads.expire(ReceivedPayloads::kKeep + std::chrono::seconds(1));
    CHECK_FALSE(payloads.any());
}

TEST_CASE("QoS 0 for the shards of another node crosses the link once", "[remote][R-9]") {
    SharingNodes nodes;
    (void)nodes.from.leaders.learn(kGroup, Term(1), NodeId(2));
    const std::string payload(kLargeBytes, 'a');
    mqtt::MessageView message;
    message.topic = "t";
    message.payload = payload;
    for (int i = 0; i < 3; ++i)
        nodes.from.worker->pass_live(kGroup, live_ticket({kShard, Term(1)}), message);
    nodes.from.worker->flush();
    CHECK(nodes.from.sent.size() == 2);
    deliver(nodes.from, nodes.to);
    int whole = 0;
    for (const auto& parcel : nodes.to.to_worker[nodes.to.exchange_.worker_of(kGroup).value()]) {
        CHECK(parcel->message_bytes() < kLargeBytes + 1'000);
        parcel->for_each_live([&](Ticket, const mqtt::MessageView& each, const SharedBytes*) {
            whole += each == message ? 1 : 0;
        });
    }
    CHECK(whole == 3);
}

struct FedSessions {
    static constexpr uint32_t kSessions = 40;

    // `own_topics`: each gets a message of its own.
    explicit FedSessions(bool own_topics) {
        for (uint32_t slot = 0; slot < kSessions; ++slot) {
            const std::string name = std::to_string(slot);
            const AttachResult session = node.attach(name, slot);
            node.subscribe(session, own_topics ? name : "all");
            if (own_topics) enqueue(name);
            feed.want(
                {ShardId(0), session.session, session.epoch, MessageNumber(1), 10, 0, 1U << 20U});
        }
        if (!own_topics) enqueue("all");
    }
    void enqueue(std::string_view topic) {
        const std::string message =
            flat(topic, std::string(kLargeBytes, 'a'), mqtt::QoS::AtLeastOnce);
        node.shard.apply(node.shard.header(), Enqueue{message, {}, {}}, false);
    }
    // Adds what the turn sends to `delivered`, and returns its bytes.
    uint64_t turn() {
        std::vector<SessionFeed::Expired> expired;
        now = ClusterTime(now.value() + 100);
        REQUIRE(feed.send(node.shard.state(), now, expired).ok());
        node.turn();
        uint64_t bytes = 0;
        for (const auto& parcel : node.to_loop) {
            bytes += parcel->message_bytes();
            parcel->deliveries.for_each([this](const DeliveryView& delivery) {
                delivered += delivery.message.payload.size() == kLargeBytes ? 1U : 0U;
            });
        }
        return bytes;
    }

    Node node;
    SessionFeed feed{node.router};
    ClusterTime now;
    uint32_t delivered = 0;
};

TEST_CASE("A message that many queues share is in their batch once", "[R-6][R-9]") {
    FedSessions sessions(false);
    CHECK(sessions.turn() < kLargeBytes + 10'000);
    CHECK(sessions.delivered == FedSessions::kSessions);
}

TEST_CASE("A loop that stays congested still gets some megabytes a second", "[G11]") {
    struct SetClock final : Clock {
        [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
        [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }
        std::chrono::nanoseconds time{std::chrono::seconds(100)};
    } clock;
    FedSessions sessions(true);
    for (int turn = 0; turn < 10; ++turn)
        (void)sessions.turn();
    REQUIRE(sessions.node.router.outbound().congested(Node::connection(0)));
    FeedBudget budget(sessions.node.router.outbound(), &clock);
    int megabytes = 0;
    for (int turn = 0; turn < 1'000; ++turn) {
        for (; budget.admit(Node::connection(0)); ++megabytes)
            budget.spend(1'000'000);
        (void)budget.end_turn();
        clock.time += std::chrono::milliseconds(10);
    }
    CHECK(megabytes == 41);
}

TEST_CASE("Sessions with large messages of their own take turns", "[R-6][R-9]") {
    FedSessions sessions(true);
    const uint64_t turn_bytes = FanOutLimits().turn_bytes;
    uint64_t unread = 0;
    for (int turn = 0; turn < 10; ++turn) {
        const uint64_t bytes = sessions.turn();
        CHECK(bytes < turn_bytes + 2 * kLargeBytes);
        unread += bytes;
    }
    // The loop has read nothing so far.
    CHECK(unread < 3 * turn_bytes + 2 * kLargeBytes);
    CHECK(sessions.feed.waits());
    for (int turn = 0; turn < 10; ++turn) {
        sessions.node.router.exchange().done(PortId(0), unread);
        unread = sessions.turn();
    }
    CHECK(sessions.delivered == FedSessions::kSessions);
    CHECK(sessions.feed.idle());
}

}  // namespace
}  // namespace quorate::cluster::testing
