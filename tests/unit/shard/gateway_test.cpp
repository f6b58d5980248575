// The sessions of MQTT-SN clients in the state machine: topic IDs, sleep and stored wills (R-11).
#include <algorithm>
#include <string>
#include <vector>

#include "cluster/sessions/session.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {
namespace {

using Texts = std::vector<std::string>;
using Topics = std::vector<GatewayResult::Topic>;

struct GatewayScene {
    static ShardOptions options() {
        ShardOptions made;
        made.queue_messages_max = 5;
        made.queue_full = QueuePolicy::Pace;
        return made;
    }

    explicit GatewayScene(bool transient = false) {
        Attach first = request();
        const std::string will = flat("will", "first");
        first.will = WillRequest{will, 0};
        first.gateway = GatewayRequest{.transient = transient};
        attach(first);
    }

    [[nodiscard]] Attach request(bool wakes = false) const {
        Attach body;
        body.client_id = "c";
        body.identity = "user";
        body.session_expiry_s = wakes ? 1 : 100;
        body.receive_maximum = 1;
        body.connection.incarnation = lane.incarnation;
        body.gateway = GatewayRequest{.wake = wakes};
        return body;
    }
    AnswerCode run(const CommandBody& body) {
        last = harness.header(lane);
        return repeat(body);
    }
    AnswerCode repeat(const CommandBody& body) {
        harness.apply(last, body);
        take_attach();
        return harness.actions.answers.empty() ? AnswerCode::Gap
                                               : harness.actions.answers.back().code;
    }
    void take_attach() {
        for (const Answer& answer : harness.actions.answers) {
            const auto* result = std::get_if<AttachResult>(&answer.result);
            if (result == nullptr) continue;
            code = result->code;
            if (!mqtt::is_failure(code)) session = *result;
        }
    }
    mqtt::ReasonCode attach(const Attach& body) {
        run(body);
        return code;
    }
    bool connect() { return !mqtt::is_failure(attach(request())); }
    bool wake() { return !mqtt::is_failure(attach(request(true))); }
    void detach(DetachHow how, uint32_t sleep_s = 0) {
        run(Detached{session.session, session.epoch, how, {}, {}, sleep_s});
    }
    void fall_asleep(uint32_t seconds = 10) { detach(DetachHow::Asleep, seconds); }
    void pass(uint64_t ms) {
        harness.now = ClusterTime(harness.now.value() + ms);
        harness.apply(Harness::leader_header(), Tick{});
    }
    void lose_node() {
        harness.apply(Harness::leader_header(), NodeDown{lane.incarnation});
        lane.incarnation = lane.incarnation.next();
    }
    [[nodiscard]] RegisterTopic topic(uint16_t id, std::string_view name) const {
        return {session.session, session.epoch, id, name};
    }
    void subscribe(mqtt::QoS qos) { run(Subscribe{session.session, session.epoch, {{"t", qos}}}); }
    void publish(std::string_view payload, mqtt::QoS qos) {
        const std::string message = flat("t", payload, qos);
        run(Enqueue{message, {}, {}});
    }

    [[nodiscard]] SessionView view() {
        return harness.state().session("c").value_or(SessionView());
    }
    [[nodiscard]] bool exists() { return harness.state().session("c").has_value(); }
    Texts published() {
        Texts payloads;
        const auto take = [&](const OutboxEntryView& entry) {
            payloads.emplace_back(entry.message.payload);
        };
        const OutboxTarget target{OutboxTargetKind::Topic, ShardId(0), {}};
        REQUIRE(harness.state().outbox_window(target, {}, 100, {}, take).ok());
        return payloads;
    }
    // Each as "payload:QoS".
    Texts queued() {
        Texts found;
        const auto take = [&](const QueueEntryView& entry) {
            found.push_back(std::string(entry.message.payload) + ":" +
                            std::to_string(static_cast<int>(entry.message.qos)));
            return true;
        };
        REQUIRE(harness.state().read_queue(session.session, {}, 100, UINT64_MAX, {}, take).ok());
        return found;
    }

    Harness harness{options()};
    Lane lane = Harness::default_lane();
    CommandHeader last;
    AttachResult session;
    mqtt::ReasonCode code = mqtt::ReasonCode::Success;
};

TEST_CASE("A topic ID keeps its name, is fenced by epoch and returns with each attach", "[R-11]") {
    GatewayScene scene;
    CHECK(scene.run(scene.topic(7, "b")) == AnswerCode::Applied);
    CHECK(scene.repeat(scene.topic(7, "b")) == AnswerCode::Duplicate);
    CHECK(scene.run(scene.topic(7, "b")) == AnswerCode::Applied);
    CHECK(scene.run(scene.topic(7, "other")) == AnswerCode::LimitExceeded);
    CHECK(scene.repeat(scene.topic(7, "other")) == AnswerCode::LimitExceeded);
    CHECK(scene.run(scene.topic(0, "a")) == AnswerCode::Malformed);
    CHECK(scene.run(scene.topic(1, "a/#")) == AnswerCode::Malformed);
    CHECK(scene.run(scene.topic(1, "a")) == AnswerCode::Applied);
    const RegisterTopic late = scene.topic(2, "late");
    scene.lose_node();
    scene.harness.restart();
    REQUIRE(scene.connect());
    CHECK(scene.session.gateway->topics == Topics{{1, "a"}, {7, "b"}});
    scene.repeat(scene.request());
    CHECK(scene.session.gateway->topics == Topics{{1, "a"}, {7, "b"}});
    CHECK(scene.run(late) == AnswerCode::StaleEpoch);
}

TEST_CASE("The topics of a session are bounded in bytes", "[R-11]") {
    GatewayScene scene;
    const std::string name(GatewayState::kTopicBytesMax / 8 - GatewayState::kTopicOverhead, 'x');
    for (uint16_t id = 1; id <= 8; ++id)
        CHECK(scene.run(scene.topic(id, name)) == AnswerCode::Applied);
    scene.harness.restart();
    CHECK(scene.run(scene.topic(9, "y")) == AnswerCode::LimitExceeded);
}

TEST_CASE("When a sleep runs out the will is published once, and expiry begins", "[R-11]") {
    GatewayScene scene;
    scene.fall_asleep(500);
    // style-exempt(sleep): a time in the state, not a pause
    CHECK(scene.view().sleep_until == ClusterTime(501'000));
    scene.lose_node();
    scene.harness.restart();
    scene.pass(499'999);
    CHECK(scene.published().empty());
    scene.pass(1);
    CHECK(scene.published() == Texts{"first"});
    CHECK_FALSE(scene.wake());
    scene.pass(99'999);
    CHECK(scene.exists());
    scene.pass(1);
    CHECK_FALSE(scene.exists());
    CHECK(scene.published() == Texts{"first"});
}

TEST_CASE("A wake-up after the sleep has run out fails, also before a Tick", "[R-11]") {
    GatewayScene scene(GENERATE(false, true));
    scene.fall_asleep();
    scene.harness.now = ClusterTime(11'000);
    CHECK(scene.attach(scene.request(true)) == kNotSleeping);
    CHECK(scene.published() == Texts{"first"});
}

TEST_CASE("A woken session sleeps again however its connection ends", "[R-11]") {
    GatewayScene scene(true);
    scene.fall_asleep();
    for (const DetachHow how : {DetachHow::Lost, DetachHow::WithWill, DetachHow::TakenOver,
                                DetachHow::Kicked, DetachHow::Refused}) {
        scene.pass(9'000);
        REQUIRE(scene.wake());
        CHECK(scene.session.gateway->sleep_s == 10);
        CHECK(scene.view().expiry_s == 100);
        scene.detach(how);
    }
    REQUIRE(scene.wake());
    scene.pass(60'000);
    scene.lose_node();
    REQUIRE(scene.wake());
    scene.detach(DetachHow::Normal);
    CHECK_FALSE(scene.exists());
    CHECK(scene.published().empty());
}

TEST_CASE("A failed wake-up changes nothing", "[R-11]") {
    GatewayScene scene;
    const auto unchanged = [&](const Attach& body, mqtt::ReasonCode expected) {
        const SessionView before = scene.view();
        CHECK(scene.attach(body) == expected);
        CHECK(scene.harness.actions.let_go.empty());
        scene.repeat(body);
        CHECK(scene.code == expected);
        CHECK(scene.view().epoch == before.epoch);
        // style-exempt(sleep): a time in the state, not a pause
        CHECK(scene.view().sleep_until == before.sleep_until);
        CHECK(scene.view().expires_at == before.expires_at);
        CHECK(scene.harness.state().session_count() == 1);
    };
    unchanged(scene.request(true), kNotSleeping);
    scene.detach(DetachHow::Normal);
    unchanged(scene.request(true), kNotSleeping);
    REQUIRE(scene.connect());
    scene.fall_asleep();
    scene.pass(1000);
    Attach other = scene.request(true);
    other.identity = "stranger";
    unchanged(other, mqtt::ReasonCode::NotAuthorized);
    other.client_id = "unknown";
    unchanged(other, kNotSleeping);
}

TEST_CASE("A wake-up takes over a woken connection, unless a CONNECT waits for it", "[R-11]") {
    GatewayScene scene;
    scene.fall_asleep();
    REQUIRE(scene.wake());
    const Epoch first = scene.session.epoch;
    scene.run(scene.request(true));
    CHECK(scene.harness.actions.let_go.size() == 1);
    scene.detach(DetachHow::TakenOver);
    CHECK(scene.session.epoch == first.next());
    scene.run(scene.request());
    CHECK_FALSE(scene.wake());
    scene.detach(DetachHow::TakenOver);
    CHECK(scene.session.epoch == first.next().next());
    CHECK(scene.published().empty());
    scene.detach(DetachHow::Lost);
    CHECK(scene.published() == Texts{"first"});
}

TEST_CASE("A wake-up that waited fails if the woken client has disconnected", "[R-11]") {
    GatewayScene scene;
    scene.fall_asleep();
    REQUIRE(scene.wake());
    scene.run(scene.request(true));
    scene.detach(DetachHow::Normal);
    CHECK(scene.code == kNotSleeping);
    CHECK_FALSE(scene.view().connection);
}

TEST_CASE("The stored will is in force again with each CONNECT, until it is replaced", "[R-11]") {
    GatewayScene scene;
    scene.detach(DetachHow::Normal);
    for (int round = 0; round < 2; ++round) {
        REQUIRE(scene.connect());
        scene.detach(DetachHow::Lost);
    }
    REQUIRE(scene.connect());
    const std::string second = flat("will", "second");
    CHECK(scene.run(SetWill{scene.session.session, Epoch(1), second}) == AnswerCode::StaleEpoch);
    scene.run(SetWill{scene.session.session, scene.session.epoch, second});
    CHECK(scene.harness.state().stored_will(scene.session.session).value() == second);
    scene.detach(DetachHow::Lost);
    Attach without = scene.request();
    const bool by_connect = GENERATE(false, true);
    without.gateway = GatewayRequest{.deletes_will = by_connect};
    scene.attach(without);
    if (!by_connect) scene.run(SetWill{scene.session.session, scene.session.epoch, {}});
    scene.detach(DetachHow::Lost);
    REQUIRE(scene.connect());
    scene.detach(DetachHow::Lost);
    CHECK(scene.published() == Texts{"first", "first", "second"});
}

TEST_CASE("A client waits for its stored will as often as that is in the outbox", "[R-11]") {
    GatewayScene scene;
    scene.detach(DetachHow::Lost);
    REQUIRE(scene.connect());
    scene.detach(DetachHow::Lost);
    REQUIRE(scene.published() == Texts{"first", "first"});
    for (const uint64_t number : {1U, 2U}) {
        CHECK(scene.harness.state().will_unfinished(scene.session.session));
        scene.run(OutboxDone{{OutboxTargetKind::Topic, ShardId(0), {}}, {OutboxNumber(number)}});
    }
    CHECK_FALSE(scene.harness.state().will_unfinished(scene.session.session));
}

TEST_CASE("Clean Start deletes everything, and does not publish a sleeper's will", "[R-11]") {
    GatewayScene scene;
    scene.run(scene.topic(1, "a"));
    scene.fall_asleep();
    Attach clean = scene.request();
    clean.clean_start = true;
    scene.attach(clean);
    CHECK_FALSE(scene.session.session_present);
    CHECK(scene.session.gateway->topics.empty());
    scene.detach(DetachHow::Lost);
    scene.pass(20'000);
    CHECK(scene.published().empty());
}

TEST_CASE("A transient session lasts only while it is connected or sleeps", "[R-11]") {
    GatewayScene scene(true);
    if (GENERATE(false, true)) {
        scene.detach(DetachHow::Lost);
    } else {
        scene.fall_asleep();
        CHECK(scene.exists());
        scene.pass(10'000);
    }
    CHECK_FALSE(scene.exists());
    CHECK(scene.published() == Texts{"first"});
}

TEST_CASE("A sleep goes on if the CONNECT that ended it was refused", "[R-11]") {
    GatewayScene scene;
    scene.fall_asleep();
    REQUIRE(scene.connect());
    CHECK(scene.session.replaced_will);
    scene.detach(DetachHow::Refused);
    CHECK(scene.published().empty());
    CHECK(scene.wake());
}

TEST_CASE("An MQTT client ends the sleep and the will, and leaves the topic IDs", "[R-11]") {
    GatewayScene scene;
    scene.run(scene.topic(1, "a"));
    scene.subscribe(mqtt::QoS::AtMostOnce);
    scene.fall_asleep();
    scene.publish("1", mqtt::QoS::AtLeastOnce);
    Attach plain = scene.request();
    plain.gateway.reset();
    scene.attach(plain);
    CHECK(scene.session.session_present);
    CHECK(scene.session.gateway == nullptr);
    CHECK(scene.queued() == Texts{"1:0"});
    scene.detach(DetachHow::Lost);
    scene.pass(20'000);
    CHECK_FALSE(scene.wake());
    REQUIRE(scene.connect());
    CHECK(scene.session.gateway->topics == Topics{{1, "a"}});
    scene.detach(DetachHow::Lost);
    CHECK(scene.published().empty());
}

TEST_CASE("An MQTT-SN client resumes an MQTT session and cancels its delayed will", "[R-11]") {
    GatewayScene scene;
    scene.detach(DetachHow::Normal);
    Attach plain = scene.request();
    const std::string will = flat("will", "delayed");
    plain.will = WillRequest{will, 50};
    plain.clean_start = true;
    plain.gateway.reset();
    scene.attach(plain);
    CHECK(scene.run(scene.topic(1, "a")) == AnswerCode::NotFound);
    scene.subscribe(mqtt::QoS::AtMostOnce);
    scene.detach(DetachHow::Lost);
    REQUIRE(scene.connect());
    CHECK(scene.session.subscriptions.size() == 1);
    scene.fall_asleep();
    scene.publish("1", mqtt::QoS::AtMostOnce);
    CHECK(scene.queued() == Texts{"1:0"});
    scene.pass(60'000);
    CHECK(scene.published().empty());
}

TEST_CASE("A sleeper queues every QoS within its limits, and sleep changes no route", "[R-11]") {
    GatewayScene scene;
    scene.subscribe(mqtt::QoS::AtMostOnce);
    const WantedRoute route = scene.harness.state().wanted_routes({}, 9).at(0);
    CHECK(route.route.best_qos == mqtt::QoS::AtLeastOnce);
    scene.publish("live", mqtt::QoS::AtLeastOnce);
    CHECK(scene.harness.actions.live.size() == 1);
    scene.fall_asleep();
    CHECK(scene.harness.state().wanted_routes(route.route.serial, 9).empty());
    for (const char* payload : {"1", "2", "3", "4", "5", "6"})
        scene.publish(payload, mqtt::QoS::ExactlyOnce);
    REQUIRE(scene.wake());
    scene.publish("7", mqtt::QoS::AtMostOnce);
    CHECK(scene.queued() == Texts{"2:0", "3:0", "4:0", "5:0", "6:0", "7:0"});
    CHECK(scene.session.dropped == 1);
}

TEST_CASE("After CONNECT, QoS 0 is live again once none is left in the queue", "[R-11]") {
    GatewayScene scene;
    scene.subscribe(mqtt::QoS::AtLeastOnce);
    scene.fall_asleep();
    scene.publish("1", mqtt::QoS::AtMostOnce);
    REQUIRE(scene.connect());
    scene.harness.restart();
    scene.publish("2", mqtt::QoS::AtMostOnce);
    CHECK(scene.queued() == Texts{"1:0", "2:0"});
    for (const uint64_t number : {1U, 2U}) {
        scene.run(Ack{scene.session.session,
                      scene.session.epoch,
                      {{MessageNumber(number), AckKind::Puback}}});
    }
    scene.publish("3", mqtt::QoS::AtMostOnce);
    CHECK(scene.harness.actions.live.size() == 1);
    CHECK(scene.queued().empty());
}

TEST_CASE("A promoted message reaches the sleepers that it names, and no others", "[R-11]") {
    GatewayScene scene;
    scene.subscribe(mqtt::QoS::AtLeastOnce);
    scene.fall_asleep();
    const std::string message = flat("t", "m", mqtt::QoS::AtMostOnce);
    scene.run(Enqueue{message, {}, {}, true});
    CHECK(scene.queued().empty());
    REQUIRE(scene.connect());
    scene.run(Enqueue{message, {}, {}, true, {scene.session.session}});
    CHECK(scene.queued() == Texts{"m:0"});
}

TEST_CASE("The keeper of an association is told, however the client returns", "[R-11]") {
    for (const std::string how : {"wake", "connect", "clean", "takeover"}) {
        CAPTURE(how);
        GatewayScene scene(true);
        Attach next = scene.request(how == "wake");
        next.clean_start = how == "clean";
        next.connection.generation = 2;
        const ConnectionRef keeper = scene.session.connection;
        const auto told = [&] {
            return std::ranges::count_if(scene.harness.actions.let_go, [&](const LetGo& each) {
                return each.association && each.connection == keeper;
            });
        };
        Detached left{
            scene.session.session,         scene.session.epoch, DetachHow::Asleep, {}, {}, 10,
            GatewayFarewell{"notes", true}};
        if (how == "takeover") {
            scene.attach(next);
            left.how = DetachHow::TakenOver;
            scene.run(left);
        } else {
            scene.run(left);
            CHECK(told() == 0);
            scene.harness.restart();
            Attach stranger = next;
            stranger.identity = "other";
            scene.attach(stranger);
            CHECK(told() == 0);
            scene.attach(next);
        }
        CHECK(told() == 1);
        if (how == "wake" || how == "connect") {
            scene.repeat(next);
            CHECK(told() == 1);
        }
        CHECK(scene.session.gateway->notes == (how == "wake" || how == "connect" ? "notes" : ""));
        scene.fall_asleep();
        REQUIRE(scene.wake());
        CHECK(scene.harness.actions.let_go.empty());
    }
}

TEST_CASE("The records of ordinary sessions keep their size classes") {
    CHECK(sizeof(Session) <= 112);
    CHECK(sizeof(DurableState) <= 160);
    CHECK(sizeof(Attachment) <= 48);
}

}  // namespace
}  // namespace quorate::cluster::testing
