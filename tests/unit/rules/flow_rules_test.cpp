// Flow control in the state machine (G11) and the window that counts messages. After each
// checked command the harness compares two replicas and one that is loaded from the store.
#include <map>
#include <random>
#include <set>

#include "tests/unit/catch.h"
#include "tests/unit/rules/network.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::rules {
namespace {

ShardLimits paced_limits(uint32_t messages_max) {
    ShardLimits limits;
    limits.queue_messages_max = messages_max;
    limits.queue_full = QueuePolicy::Pace;
    return limits;
}

// One durable subscriber of topic "t".
struct FlowScene {
    testing::Harness harness;
    AttachResult session;

    explicit FlowScene(const ShardLimits& limits, uint16_t window,
                       std::optional<QueueLimits> own = std::nullopt)
        : harness(with_initial_limits({})) {
        set_limits(limits);
        connect(window, own);
        run(Subscribe{session.session, session.epoch, {{"t", mqtt::QoS::ExactlyOnce}}});
    }
    void set_limits(const ShardLimits& limits) {
        harness.apply(testing::Harness::leader_header(), SetLimits{limits});
    }
    AnswerCode run(const CommandBody& body, bool checked = true) {
        harness.apply(harness.header(), body, checked);
        return harness.actions.answers.back().code;
    }
    void connect(uint16_t window, std::optional<QueueLimits> own = std::nullopt) {
        Attach body;
        body.client_id = "c";
        body.session_expiry_s = kNeverExpires;
        body.receive_maximum = window;
        body.connection.incarnation = testing::Harness::default_lane().incarnation;
        body.queue_limits = own;
        run(body);
        session = std::get<AttachResult>(harness.actions.answers.back().result);
    }
    void lose_connection() {
        run(Detached{session.session, session.epoch, DetachHow::Lost, {}, status().window_end});
    }
    void publish(uint64_t count, mqtt::QoS qos = mqtt::QoS::AtLeastOnce, bool checked = false) {
        const std::string flat = testing::flat("t", "m", qos);
        for (uint64_t i = 0; i < count; ++i)
            run(Enqueue{flat, {}, {}}, checked && i + 1 == count);
    }
    void acknowledge(std::vector<AckItem> items, bool checked = true) {
        run(Ack{session.session, session.epoch, std::move(items)}, checked);
    }
    [[nodiscard]] QueueStatus status() {
        return harness.state().queue_status(session.session).value_or(QueueStatus{});
    }
    // What the connection may be sent.
    [[nodiscard]] std::vector<QueueEntryView> in_window() {
        std::vector<QueueEntryView> entries;
        const MessageNumber end = status().window_end;
        const auto take = [&](const QueueEntryView& entry) {
            if (entry.number <= end) entries.push_back(entry);
            return entry.number < end;
        };
        REQUIRE(harness.state()
                    .read_queue(session.session, {}, UINT32_MAX, UINT64_MAX, harness.now, take)
                    .ok());
        return entries;
    }
};

Violation one_puback_never_comes() {
    constexpr uint16_t kWindow = 500;
    FlowScene scene(paced_limits(100'000), kWindow);
    scene.publish(1);
    const PacketId stuck = scene.in_window().front().packet_id;
    for (int round = 0; round < 400; ++round) {
        scene.publish(kWindow - 1);
        const std::vector<QueueEntryView> sent = scene.in_window();
        if (sent.size() != kWindow) return "the window has lost room";
        std::vector<AckItem> items;
        for (std::size_t i = 1; i < sent.size(); ++i) {
            if (sent[i].packet_id == stuck) return "an identifier is in use twice";
            items.push_back({sent[i].number, AckKind::Puback});
        }
        scene.acknowledge(std::move(items), round % 50 == 0);
        if (round % 50 == 0) scene.harness.restart();
    }
    scene.lose_connection();
    scene.harness.restart();
    scene.connect(kWindow);
    scene.publish(1);
    const std::vector<QueueEntryView> again = scene.in_window();
    const bool first = again.size() == 2 && again[0].number == MessageNumber(1) &&
                       again[0].packet_id == stuck && again[0].dup && !again[1].dup;
    return first ? Violation() : "it does not come again first, with its identifier and DUP";
}

TEST_CASE("One PUBACK never comes, 200,000 messages follow, fail-over, reconnect", "[R-6][G11]") {
    schedule(one_puback_never_comes, {RuleMutant::PacketIdReused});
}

Violation a_full_queue_evicts() {
    FlowScene scene(paced_limits(100), 10);
    scene.publish(125);
    if (scene.status().messages != 125) return "a connected client has lost a message";
    scene.publish(1, mqtt::QoS::AtLeastOnce, true);
    // The leader dies before the client has let go.
    scene.harness.restart();
    std::vector<LetGo> requests;
    scene.harness.state().let_gos(requests);
    if (requests.size() != 1 || !requests[0].evicted) return "the next leader leaves it connected";
    scene.lose_connection();
    scene.connect(10);
    if (scene.status().messages != 100 || scene.session.dropped != 26) return "a wrong count";
    scene.publish(25, mqtt::QoS::AtLeastOnce, true);
    return scene.status().evicted ? "it returns without headroom" : Violation();
}

TEST_CASE("At 1.25 times its limit a session is evicted, whoever leads next", "[G11]") {
    schedule(a_full_queue_evicts, {RuleMutant::DropWithoutEviction});
}

Violation the_client_returns_before_the_trim() {
    FlowScene scene(paced_limits(1000), 10);
    scene.lose_connection();
    scene.publish(100);
    const TrimQueue trim{scene.session.session, scene.session.epoch,
                         scene.harness.state().trim_point(scene.session.session, 60)};
    scene.run(trim);
    scene.run(trim);  // by a second node
    if (scene.status().messages != 60) return "a trim is not idempotent";
    TrimQueue late = trim;
    late.before = scene.harness.state().trim_point(scene.session.session, 20);
    scene.connect(10);
    scene.run(late);
    late.epoch = scene.session.epoch;
    scene.run(late);
    return scene.status().messages == 60 ? Violation() : "a connected queue was trimmed";
}

TEST_CASE("A trim that is under way when the client returns is void", "[G11]") {
    schedule(the_client_returns_before_the_trim, {RuleMutant::TrimWhileConnected});
}

TEST_CASE("The queue of an evicted session shrinks to its limit in steps", "[G11]") {
    FlowScene scene(paced_limits(40'000), 10);
    scene.publish(50'000);
    scene.publish(1);
    CHECK(scene.status().messages == 50'001 - TrimQueue::kStep);
    for (int step = 0; step < 2; ++step) {
        scene.harness.now = scene.harness.state().next_deadline().value_or(ClusterTime());
        scene.run(Tick{}, false);
    }
    CHECK(scene.status().messages == 40'000);
    CHECK(!scene.harness.state().next_deadline());
}

TEST_CASE("Expired messages leave a long queue at once, and their holes count", "[G11][G8]") {
    FlowScene scene(paced_limits(40'000), 10);
    scene.lose_connection();
    scene.publish(1);
    const std::string brief = testing::flat("t", "m", mqtt::QoS::AtLeastOnce, false, 1);
    for (int i = 0; i < 10'000; ++i)
        scene.run(Enqueue{brief, {}, {}}, false);
    const uint64_t began = scene.harness.now.value();
    while (const auto due = scene.harness.state().next_deadline()) {
        scene.harness.now = *due;
        scene.run(Tick{});
    }
    CHECK(scene.harness.now.value() - began < 5'100);
    CHECK(scene.status().messages == 1);
    CHECK(scene.harness.state().usage().index == 10'001 * QueueUsage::kIndexBytes);
}

TEST_CASE("A client is told of dropped messages until it shows that it has heard", "[G11]") {
    FlowScene scene(paced_limits(10), 10);
    scene.lose_connection();
    scene.publish(13);
    scene.connect(10);
    CHECK(scene.session.dropped == 3);
    scene.lose_connection();
    scene.connect(10);
    CHECK(scene.session.dropped == 3);
    scene.acknowledge({{MessageNumber(4), AckKind::Puback}});
    scene.lose_connection();
    scene.connect(10);
    CHECK(scene.session.dropped == 0);
}

TEST_CASE("A reject queue is never trimmed; capped, it refuses until it has drained", "[G11]") {
    FlowScene scene(paced_limits(10), 100, QueueLimits{1000, 1U << 20U, QueuePolicy::Reject});
    scene.publish(40);
    const SessionId id = scene.session.session;
    scene.run(TrimQueue{id, scene.session.epoch, MessageNumber(100)});
    scene.run(Evict{id, scene.session.epoch});
    scene.run(CapQueue{id, {}, 4});
    scene.publish(1, mqtt::QoS::AtLeastOnce, true);
    CHECK(std::get<EnqueueResult>(scene.harness.actions.answers.back().result).rejected == 1);
    CHECK(scene.status().messages == 40);
    CHECK(!scene.status().evicted);
    for (uint64_t number = 1; number <= 38; ++number)
        scene.acknowledge({{MessageNumber(number), AckKind::Puback}});
    scene.publish(10, mqtt::QoS::AtLeastOnce, true);
    CHECK(scene.status().messages == 12);
}

TEST_CASE("Flow control begins with SetLimits, spares old connections, and never ends", "[G11]") {
    FlowScene scene(kInitialLimits, 4);
    scene.publish(10);
    scene.acknowledge({{MessageNumber(2), AckKind::Puback}, {MessageNumber(3), AckKind::Puback}});
    scene.set_limits(paced_limits(1'000'000));
    CHECK(scene.status().window_end == MessageNumber(4));
    scene.lose_connection();
    scene.connect(4);
    CHECK(scene.status().window_end == MessageNumber(6));
    scene.set_limits(kInitialLimits);
    CHECK(scene.harness.state().limits() == paced_limits(1'000'000));
}

// Few acknowledgements, and large drops that make the numbers come round.
TEST_CASE("An entry in the window keeps a distinct identifier through drops and restarts",
          "[R-6]") {
    std::mt19937 random(17);  // NOLINT(cert-msc32-c,cert-msc51-cpp): a repeatable test
    const QueueLimits own{50, 1U << 20U, QueuePolicy::DropOldest};
    uint16_t window = 8;
    FlowScene scene(paced_limits(50), window, own);
    std::map<MessageNumber, PacketId> given;
    for (int step = 0; step < 300; ++step) {
        const auto qos = random() % 2 == 0 ? mqtt::QoS::AtLeastOnce : mqtt::QoS::ExactlyOnce;
        scene.publish(step % 10 == 0 ? 6'553 : random() % 8, qos, true);
        const std::vector<QueueEntryView> sent = scene.in_window();
        REQUIRE(sent.size() == std::min<uint64_t>(window, scene.status().messages));
        std::set<PacketId> ids;
        for (const QueueEntryView& entry : sent) {
            REQUIRE(ids.insert(entry.packet_id).second);
            REQUIRE(given.emplace(entry.number, entry.packet_id).first->second == entry.packet_id);
            if (&entry == &sent.front() || random() % 3 != 0) continue;
            const AckKind second = entry.pubrec_known ? AckKind::Pubcomp : AckKind::PubrecOk;
            const bool once = entry.message.qos == mqtt::QoS::ExactlyOnce;
            scene.acknowledge({{entry.number, once ? second : AckKind::Puback}});
        }
        if (random() % 5 == 0) scene.harness.restart();
        if (random() % 10 != 0) continue;
        scene.lose_connection();
        scene.publish(random() % 20);
        window = static_cast<uint16_t>(2 + random() % 20);
        scene.connect(window, own);
    }
    CHECK(scene.status().next > MessageNumber(3 * uint64_t{65'535}));
    CHECK(scene.harness.state().usage().index == scene.status().slots * QueueUsage::kIndexBytes);
}

}  // namespace
}  // namespace quorate::cluster::rules
