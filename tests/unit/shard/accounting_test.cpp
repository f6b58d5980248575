// What the state machine does so that no message goes unaccounted for.
#include <string>
#include <vector>

#include "cluster/topics/state_key.h"
#include "storage/memtable/pending_changes.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {
namespace {

using Payloads = std::vector<std::string>;

struct AccountingScene {
    static ShardOptions options() {
        ShardOptions made;
        made.queue_messages_max = 20;
        made.outbox_entries_max = 2;
        return made;
    }

    const Answer& run(const CommandBody& body) {
        harness.apply(harness.header(), body);
        return harness.actions.answers.back();
    }
    static Attach attach(std::string_view client) {
        Attach body;
        body.client_id = client;
        body.session_expiry_s = 60;
        body.connection.incarnation = Harness::default_lane().incarnation;
        return body;
    }
    void connect(const Attach& body = attach("c")) {
        session = std::get<AttachResult>(run(body).result);
    }
    void leave() { run(Detached{session.session, session.epoch, DetachHow::Lost, {}, {}}); }
    void subscribe() {
        Subscribe body{session.session, session.epoch, {{"#", mqtt::QoS::AtLeastOnce}}};
        body.requests[0].replay = true;
        replay_id = std::get<SubscribeResult>(run(body).result).filters.at(0).replay;
    }
    // A payload's first letter is its topic.
    static std::string value(const std::string& payload) {
        return flat(payload.substr(0, 1), payload, mqtt::QoS::AtLeastOnce, true);
    }
    void publish(const std::string& payload) { run(Enqueue{value(payload), {}, {}}); }
    void replay(const std::string& first, const std::string& second) {
        run(Replay{session.session, "#", replay_id, {}, {value(first), value(second)}, {}});
    }
    void pass(uint64_t ms) {
        harness.now = ClusterTime(harness.now.value() + ms);
        run(Tick{});
    }
    Payloads queued() {
        Payloads out;
        const auto take = [&out](const QueueEntryView& entry) {
            if (!entry.expired) out.emplace_back(entry.message.payload);
            return true;
        };
        REQUIRE(harness.state()
                    .read_queue(session.session, {}, 100, UINT64_MAX, harness.now, take)
                    .ok());
        return out;
    }

    Harness harness{options()};
    AttachResult session;
    ReplayId replay_id;
};

TEST_CASE("Live messages follow the retained ones, and replace their own values", "[R-4]") {
    AccountingScene scene;
    scene.connect();
    scene.subscribe();
    scene.publish("a1");
    scene.harness.restart();
    CHECK(scene.queued().empty());
    SECTION("a value that it gets live is skipped") {
        scene.replay("a1", "b1");
        CHECK(scene.queued() == Payloads{"b1", "a1"});
    }
    SECTION("a newer value that it has missed follows") {
        scene.replay("a2", "b1");
        CHECK(scene.queued() == Payloads{"a1", "a2", "b1"});
    }
    SECTION("a stalled replay holds nothing up for good") {
        scene.pass(5'000);
        CHECK(scene.queued().empty());
        scene.run(Replay{scene.session.session, "#", scene.replay_id, {}, {}, Replay::Position{}});
        scene.pass(5'000);
        CHECK(scene.queued() == Payloads{"a1"});
    }
    SECTION("a value that was dropped is replayed") {
        scene.leave();
        scene.publish("b1");
        scene.run(PurgeQueue{scene.session.session, MessageNumber(2)});
        scene.connect();
        scene.replay("a1", "b1");
        CHECK(scene.queued() == Payloads{"b1", "a1"});
    }
    SECTION("a later SUBSCRIBE gets all again") {
        scene.subscribe();
        scene.replay("a1", "b1");
        CHECK(scene.queued() == Payloads{"a1", "a1", "b1"});
    }
    SECTION("the session's end leaves nothing") {
        scene.leave();
        scene.pass(60'000);
        CHECK(scene.harness.state().usage().index == 0);
    }
}

TEST_CASE("A replay that ends in the write-back buffer leaves no tombstone") {
    AccountingScene scene;
    storage::PendingChanges buffer;
    scene.harness.on_batch = [&buffer](const storage::StateBatch& batch) {
        batch.for_each([&buffer](const storage::StateChange& change) { buffer.apply(change); });
    };
    const auto has_replay = [&buffer] {
        return buffer.overlaps(StateKey(Family::Replay).view(), family_end(Family::Replay));
    };
    scene.connect();
    scene.subscribe();
    scene.subscribe();
    CHECK(has_replay());
    scene.replay("a1", "b1");
    CHECK(!has_replay());
}

TEST_CASE("Today's rules leave nothing of an acknowledged queue in the write-back buffer") {
    for (const bool prompt : {false, true}) {
        AccountingScene scene{Harness(with_initial_limits({})), {}, {}};
        storage::PendingChanges buffer;
        scene.harness.on_batch = [&buffer](const storage::StateBatch& batch) {
            batch.for_each([&buffer](const storage::StateChange& change) { buffer.apply(change); });
        };
        const auto has_entries = [&buffer] {
            return buffer.overlaps(StateKey(Family::Entry).view(), family_end(Family::Entry));
        };
        const auto acknowledge = [&scene](uint64_t number) {
            scene.run(Ack{scene.session.session, scene.session.epoch, {{MessageNumber(number)}}});
        };
        ShardLimits limits = AccountingScene::options();
        limits.rules = prompt ? kShardRules : ShardRules::Isolation;
        scene.run(SetLimits{limits});
        scene.connect();
        scene.run(
            Subscribe{scene.session.session, scene.session.epoch, {{"#", mqtt::QoS::AtLeastOnce}}});
        scene.publish("a1");
        acknowledge(1);
        CHECK(has_entries() == !prompt);
        scene.publish("a2");
        scene.publish("a3");
        acknowledge(2);
        scene.harness.restart();
        CHECK(scene.queued() == Payloads{"a3"});
        acknowledge(3);
        CHECK(has_entries() == !prompt);
        limits.rules = ShardRules::Isolation;
        CHECK(scene.run(SetLimits{limits}).code ==
              (prompt ? AnswerCode::StaleEpoch : AnswerCode::Applied));
    }
}

TEST_CASE("A queue that rejects keeps what it accepted during a replay", "[G1][G11]") {
    AccountingScene scene;
    Attach body = AccountingScene::attach("c");
    body.queue_limits = QueueLimits{20, 1'000, QueuePolicy::Reject};
    scene.connect(body);
    scene.subscribe();
    const std::string first(200, 'a');
    scene.publish(first);
    scene.publish("b1");
    SECTION("a budget caps it") {
        scene.run(CapQueue{scene.session.session, {}, 1});
        const Answer& late = scene.run(Enqueue{AccountingScene::value("c1"), {}, {}});
        CHECK(std::get<EnqueueResult>(late.result).rejected == 1);
        scene.leave();
        CHECK(scene.queued() == Payloads{first, "b1"});
    }
    SECTION("a retained message fills it") {
        const std::string large(850, 'c');
        scene.replay(large, "b1");
        CHECK(scene.queued() == Payloads{large, first, "b1"});
    }
}

TEST_CASE("A live message that overtakes a replay behind a backlog is reported", "[R-4]") {
    AccountingScene scene;
    scene.connect();
    scene.subscribe();
    scene.replay("a1", "b1");
    for (int backlog = 0; backlog < 10; ++backlog)
        scene.publish("a2");
    scene.subscribe();
    scene.publish("a3");
    REQUIRE(scene.harness.actions.limited.size() == 1);
    CHECK(scene.harness.actions.limited[0].kind == LimitAction::Kind::Reordered);
}

TEST_CASE("Every will gets into the outbox, and too many refuse the next", "[G6]") {
    AccountingScene scene;
    const std::string will = flat("w", "gone");
    Attach body = AccountingScene::attach("c");
    const auto refused = [&] {
        return scene.harness.state().lacks_room_for_will(
            {{Harness::default_lane(), CommandNumber(100), 0, {}}, body});
    };
    body.will = WillRequest{will, 0};
    for (int wills = 0; wills < 5; ++wills) {
        CHECK(refused() == (wills >= 2));
        scene.connect(body);
        scene.leave();
    }
    CHECK(scene.harness.state().counts().outbox == 5);
    body.will.reset();
    CHECK_FALSE(refused());
}

TEST_CASE("A dead member takes a QoS 2 message along only if it was delivered at QoS 2", "[G1]") {
    const mqtt::QoS granted = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    AccountingScene scene;
    const Incarnation node = make_incarnation(NodeId(2), 1);
    const Destination member = Destination::to_connection({node, LoopId(), 1, 1});
    for (const Destination& each : {member, Destination::to_session({}, SessionId(9))})
        scene.run(Route{"$share/g/t", each, granted, false, RouteSerial(1)});
    scene.run(EnqueueGroup{"g/t", flat("t", "m", mqtt::QoS::ExactlyOnce), {}, false, member});
    scene.run(NodeDown{node});
    const uint64_t lost = granted == mqtt::QoS::ExactlyOnce ? 1 : 0;
    CHECK(scene.harness.state().counters().dropped[DropReason::SessionEnded] == lost);
    CHECK(scene.harness.state().group_queue("g/t").messages == 1 - lost);
}

TEST_CASE("A full disk refuses a clean session's QoS 2, but not an outbox's", "[G10]") {
    AccountingScene scene;
    OutboxSource source;
    source.number = OutboxNumber(1);
    for (const auto kind : {OutboxTargetKind::Publisher, OutboxTargetKind::Topic}) {
        source.stream.target.kind = kind;
        for (const CommandBody& body :
             {CommandBody(Enqueue{{}, source, {}}), CommandBody(EnqueueGroup{"g/t", {}, source})})
            CHECK(scene.harness.state().may_refuse({scene.harness.header(), body}) ==
                  (kind == OutboxTargetKind::Publisher));
    }
}

TEST_CASE("Downtime ages earlier messages, and neither later ones nor sessions", "[G8]") {
    AccountingScene scene;
    scene.connect();
    scene.subscribe();
    scene.leave();
    scene.run(Enqueue{flat("t", "before", mqtt::QoS::AtLeastOnce, false, 90), {}, {}});
    scene.run(SetClock{{Term(2), scene.harness.now, 0, 100'000}});
    scene.run(Enqueue{flat("t", "after", mqtt::QoS::AtLeastOnce, false, 6), {}, {}});
    CHECK(scene.queued() == Payloads{"after"});
    scene.pass(5'000);
    CHECK(scene.harness.state().counters().dropped[DropReason::Expired] == 1);
    CHECK(scene.queued() == Payloads{"after"});
}

}  // namespace
}  // namespace quorate::cluster::testing
