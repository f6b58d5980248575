// What a shard says about its clients, and when (G12, R-14).
#include <string>
#include <utility>
#include <vector>

#include "proto/base/environment.h"
#include "proto/mqtt/origin.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"
#include "tests/unit/shard/harness.h"
#include "tests/unit/shard/random_commands.h"

namespace quorate::cluster::testing {
namespace {

using EventTexts = std::vector<std::string>;

class EventShard : public Harness {
  public:
    static constexpr uint64_t kWall_ms = 1'803'975'300'120;

    explicit EventShard(const ShardOptions& made = {}, bool online = false) : Harness(made) {
        wall_ms = kWall_ms;
        turn(true, online);
    }

    void turn(bool clients, bool online) {
        ShardLimits limits = options();
        limits.client_events = clients;
        limits.online_events = online;
        apply(leader_header(), SetLimits{limits});
    }
    Attach request(std::string_view client, uint32_t expiry_s = 0, uint32_t node = 1) {
        Attach body;
        body.client_id = client;
        body.session_expiry_s = expiry_s;
        body.connection = {make_incarnation(NodeId(node), 1), LoopId(), ++slots_, 0};
        return body;
    }
    void attach(const Attach& body) {
        apply(header({body.connection.incarnation, 0, LaneClass::Control}), body);
    }
    void leave(std::string_view client, DetachHow how = DetachHow::Normal,
               std::optional<DisconnectCause> cause = {}) {
        const SessionView session = state().session(client).value();
        Detached body{session.id, session.epoch, how, {}, {}, 60};
        body.cause = cause;
        apply(header(), body);
    }
    void pass(uint64_t ms) {
        now = ClusterTime(now.value() + ms);
        apply(leader_header(), Tick{});
    }
    void announce() {
        SessionId after;
        apply(leader_header(), state().unannounced(after));
    }
    // Takes what is pending, and retains what is to be retained.
    std::vector<mqtt::Message> take() {
        std::vector<mqtt::Message> taken;
        std::vector<std::string> retained;
        OutboxDone done{{OutboxTargetKind::Topic, ShardId(0), {}}, {}};
        const auto visit = [&](const OutboxEntryView& entry) {
            taken.emplace_back(entry.message);
            if (entry.message.retain) mqtt::encode_message(retained.emplace_back(), entry.message);
            done.numbers.push_back(entry.source.number);
        };
        REQUIRE(state().outbox_window(done.target, {}, UINT32_MAX, now, visit).ok());
        for (const std::string& message : retained)
            apply(leader_header(), Retain{message});
        apply(leader_header(), done);
        return taken;
    }
    // The same as "ID connected", "ID late", "ID REASON", "ID online", "ID offline" or "will".
    EventTexts told() {
        EventTexts texts;
        for (const mqtt::Message& each : take()) {
            std::string what = member(each.payload, "reason");
            if (what.empty()) what = member(each.payload, "late") == "true" ? "late" : "connected";
            if (each.retain) what = each.payload.empty() ? "offline" : "online";
            const bool event = each.topic.starts_with("$events/");
            texts.push_back(event ? each.topic.substr(15) + " " + what : "will");
        }
        return texts;
    }
    static std::string member(const std::string& json, const std::string& key) {
        std::size_t at = json.find('"' + key + "\":");
        if (at == std::string::npos) return {};
        at = json.find_first_not_of('"', at + key.size() + 3);
        return json.substr(at, json.find_first_of("\",}", at) - at);
    }

  private:
    uint32_t slots_ = 0;
};

TEST_CASE("The three events have the documented JSON, topic, QoS and origin", "[G12]") {
    EventShard shard({}, true);
    Attach pump = shard.request("pump/7", 3600);
    pump.identity = "pump";
    pump.facts = ClientFacts{"n2", "192.0.2.7:50112", "tls://0.0.0.0:8883", 60};
    shard.attach(pump);
    shard.apply(shard.header(), Subscribe{SessionId(1), Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    shard.wall_ms = 1'803'978'001'500;
    shard.leave("pump/7", DetachHow::Lost, DisconnectCause::KeepAlive);
    shard.apply(shard.header(), Enqueue{flat("t", "m"), {}, {}});
    shard.wall_ms = 1'803'981'601'500;
    shard.pass(3'600'000);

    const std::vector<mqtt::Message> all = shard.take();
    REQUIRE(all.size() == 5);
    CHECK(all[0].payload ==
          R"({"event":"connected","client_id":"pump/7","user":"pump",)"
          R"("time":"2027-03-02T08:15:00.120Z","sequence":1803975300120000,)"
          R"("connection":1803975300120000,"node":"n2","address":"192.0.2.7:50112",)"
          R"("listener":"tls://0.0.0.0:8883","protocol":"5.0","keep_alive":60,)"
          R"("session_expiry":3600,"session_present":false,"late":false})");
    CHECK(all[1].payload == all[0].payload);
    CHECK(all[2].payload == R"({"event":"disconnected","client_id":"pump/7","user":"pump",)"
                            R"("time":"2027-03-02T09:00:01.500Z","sequence":1803978001500000,)"
                            R"("connection":1803975300120000,"reason":"keep_alive"})");
    CHECK(all[3].payload.empty());
    CHECK(all[4].payload == R"({"event":"session_ended","client_id":"pump/7","user":"pump",)"
                            R"("time":"2027-03-02T10:00:01.500Z","sequence":1803981601500000,)"
                            R"("reason":"expired","queued_messages":1})");
    for (std::size_t at = 0; at < all.size(); ++at) {
        CHECK(all[at].retain == (at % 2 == 1));
        CHECK(all[at].topic ==
              (at % 2 == 1 ? "$events/online/pump%2F7" : "$events/client/pump%2F7"));
        CHECK(all[at].qos == mqtt::QoS::ExactlyOnce);
        const mqtt::Origin origin = mqtt::decode_origin(all[at].origin).value();
        CHECK(origin.client_id == "pump/7");
        CHECK(origin.user == "pump");
    }
}

TEST_CASE("A takeover ends the old connection, then its session, then announces", "[G12]") {
    EventShard shard({}, true);
    shard.attach(shard.request("c", 60));
    Attach second = shard.request("c", 60, 2);
    second.clean_start = true;
    second.facts = ClientFacts{"n2", "", "", 5};
    shard.attach(second);
    CHECK(shard.told() == EventTexts{"c connected", "c online"});
    shard.restart();
    shard.leave("c", DetachHow::TakenOver);
    SECTION("in this order") {
        CHECK(shard.told() ==
              EventTexts{"c taken_over", "c offline", "c clean_start", "c connected", "c online"});
    }
    SECTION("with the facts that have waited") {
        const std::string last = shard.take().back().payload;
        CHECK(EventShard::member(last, "node") == "n2");
        CHECK(EventShard::member(last, "address") == "null");
    }
}

TEST_CASE("An Attach that only waits has no event", "[G12]") {
    EventShard shard;
    shard.attach(shard.request("c"));
    shard.attach(shard.request("c", 0, 2));
    SECTION("it times out") {
        shard.pass(shard.options().takeover_wait_ms);
    }
    SECTION("it is replaced by one that times out") {
        shard.attach(shard.request("c", 0, 3));
        shard.pass(shard.options().takeover_wait_ms);
    }
    SECTION("it loses its node") {
        shard.apply(Harness::leader_header(), NodeDown{make_incarnation(NodeId(2), 1)});
    }
    shard.leave("c");
    CHECK(shard.told() == EventTexts{"c connected", "c disconnect"});
}

TEST_CASE("Each end of a connection and of a durable session has its reason", "[G12]") {
    EventShard shard;
    shard.attach(shard.request("c", 60));
    (void)shard.take();
    SECTION("a node that names no cause") {
        shard.leave("c", DetachHow::Lost);
        CHECK(shard.told() == EventTexts{"c connection_lost"});
    }
    SECTION("its node is down") {
        shard.apply(Harness::leader_header(), NodeDown{make_incarnation(NodeId(1), 1)});
        CHECK(shard.told() == EventTexts{"c node_down"});
    }
    SECTION("an administrator deletes the session") {
        shard.apply(shard.header(), EndSession{"c"});
        shard.leave("c", DetachHow::TakenOver, DisconnectCause::TakenOver);
        CHECK(shard.told() == EventTexts{"c kicked", "c deleted"});
    }
    SECTION("DISCONNECT sets the expiry to 0") {
        shard.apply(shard.header(), Detached{SessionId(1), Epoch(1), DetachHow::Normal, 0, {}});
        CHECK(shard.told() == EventTexts{"c disconnect", "c disconnect"});
    }
    SECTION("events are off by then") {
        shard.turn(false, false);
        shard.leave("c");
        shard.pass(60'000);
        CHECK(shard.told() == EventTexts{"c disconnect"});
    }
}

TEST_CASE("Connectors and wake-ups have no events, also no late ones", "[G12][R-11]") {
    EventShard shard({}, true);
    shard.attach(shard.request("$connector/db/0", 60));
    Attach sensor = shard.request("s", 60);
    sensor.gateway = GatewayRequest{.transient = true};
    shard.attach(sensor);
    CHECK(EventShard::member(shard.take().at(0).payload, "protocol") == "mqtt-sn");
    shard.leave("s", DetachHow::Asleep, DisconnectCause::Disconnect);
    CHECK(shard.told() == EventTexts{"s asleep", "s offline"});

    sensor.gateway = GatewayRequest{.wake = true};
    shard.attach(sensor);
    shard.restart();
    CHECK_FALSE(shard.state().owes_announcements());
    shard.apply(Harness::leader_header(), AnnounceClients{{SessionId(1), SessionId(2)}});
    shard.leave("s", DetachHow::Asleep);
    shard.leave("$connector/db/0");
    shard.pass(100'000);
    CHECK(shard.state().session_count() == 0);
    CHECK(shard.told().empty());
}

TEST_CASE("A backlog delays announcements, and costs no CONNECT, will or owed end", "[G12]") {
    ShardOptions options;
    options.outbox_entries_max = 1;
    SECTION("by their number") {
        options.events_pending_max = 2;
    }
    SECTION("by their bytes") {
        options.events_bytes_max = 400;
    }
    EventShard shard(options);
    const std::string will = flat("will", "w");
    Attach first = shard.request("first", 1);
    first.will = WillRequest{will, 0};
    shard.attach(first);
    for (const char* client : {"second", "stays", "goes"})
        shard.attach(shard.request(client));
    shard.leave("goes");
    shard.leave("first", DetachHow::Lost);
    shard.pass(1000);
    CHECK(shard.state().counters().events_skipped == 3);
    CHECK(shard.state().counts().events_pending == 3);
    CHECK_FALSE(shard.state().owes_announcements());
    CHECK(shard.told() ==
          EventTexts{"first connected", "second connected", "first connection_lost", "will"});

    REQUIRE(shard.state().owes_announcements());
    shard.announce();
    CHECK_FALSE(shard.state().owes_announcements());
    CHECK(shard.told() == EventTexts{"stays late"});
}

TEST_CASE("Late announcements go in steps, and an online value names its connection", "[G12]") {
    EventShard shard;
    shard.turn(false, false);
    for (uint32_t i = 0; i < AnnounceClients::kStep + 1; ++i)
        shard.apply(shard.header(), shard.request("c" + std::to_string(i)), false);
    CHECK_FALSE(shard.state().owes_announcements());
    shard.turn(true, false);
    shard.announce();
    CHECK(shard.state().owes_announcements());
    const std::string event = shard.take().at(0).payload;
    CHECK(EventShard::member(event, "keep_alive") == "null");
    shard.announce();
    CHECK(shard.told() == EventTexts{"c256 late"});

    shard.turn(true, true);
    shard.apply(Harness::leader_header(), AnnounceClients{{SessionId(1), SessionId(1)}});
    const std::vector<mqtt::Message> online = shard.take();
    REQUIRE(online.size() == 1);
    CHECK(online[0].topic == "$events/online/c0");
    CHECK(online[0].payload == event);
}

TEST_CASE("Steps of the wall clock neither lower sequence nor expire anything", "[G12][G8]") {
    constexpr uint64_t kHour_ms = 3'600'000;
    constexpr uint64_t kWall_ms = EventShard::kWall_ms;
    EventShard shard;
    shard.attach(shard.request("away", 60));
    shard.leave("away");
    uint64_t last = std::stoull(EventShard::member(shard.take().back().payload, "sequence"));
    const std::pair<std::optional<uint64_t>, const char*> steps[] = {
        {kWall_ms - kHour_ms, "2027-03-02T07:15:00.120Z"},
        {std::nullopt, "2027-03-02T07:15:00.120Z"},
        {kWall_ms + kHour_ms * 24 * 366, "2028-03-02T08:15:00.120Z"},
        {UINT64_MAX, "2200-01-01T00:00:00.000Z"}};
    for (const auto& [wall_ms, time] : steps) {
        shard.wall_ms = 1;
        shard.pass(1);  // a time that no event has used is forgotten
        shard.restart();
        shard.wall_ms = wall_ms;
        shard.attach(shard.request(std::to_string(last)));
        const std::string event = shard.take().at(0).payload;
        CHECK(EventShard::member(event, "time") == time);
        const uint64_t sequence = std::stoull(EventShard::member(event, "sequence"));
        CHECK(sequence > std::exchange(last, sequence));
    }
    CHECK(last < uint64_t{1} << 53U);
    CHECK(shard.state().session("away"));
}

TEST_CASE("Online values neither meet nor use up the limits of retained messages", "[G12]") {
    ShardOptions options;
    options.retained_max = 1;
    options.retained_bytes_max = 100;
    EventShard shard(options, true);
    const auto retain = [&shard](std::string_view topic) {
        shard.apply(shard.header(), Retain{flat(topic, "v", mqtt::QoS::AtLeastOnce, true)});
        return shard.actions.answers.at(0).code;
    };
    shard.attach(shard.request("a"));
    (void)shard.take();
    shard.restart();
    CHECK(retain("t") == AnswerCode::Applied);
    CHECK(retain("u") == AnswerCode::LimitExceeded);
    shard.attach(shard.request("b"));
    (void)shard.take();
    CHECK(shard.state().counts().retained == 3);
    CHECK(shard.state().counts().retained_exempt == 2);

    storage::StateBatch batch;
    shard.state().drop_online_messages(batch);
    REQUIRE(shard.store().write(batch).ok());
    shard.restart();
    CHECK(shard.state().counts().retained == 1);
    CHECK(shard.state().counts().retained_exempt == 0);
}

TEST_CASE("Only the end of its connection changes an online value", "[G12]") {
    EventShard shard({}, true);
    shard.attach(shard.request("a"));
    (void)shard.take();
    shard.turn(false, false);
    for (const char* payload : {"forged", ""}) {
        const std::string message = flat("$events/online/a", payload, mqtt::QoS::AtLeastOnce, true);
        shard.apply(shard.header(), Retain{message});
        CHECK(shard.actions.answers.at(0).code == AnswerCode::Applied);
        CHECK(shard.state().counts().retained_exempt == 1);
    }
    shard.leave("a");
    (void)shard.take();
    CHECK(shard.state().counts().retained == 0);
}

TEST_CASE("Replicas and restarts agree on the events of any commands", "[G12][R4]") {
    for (uint64_t seed = 1; seed <= test::rounds(6); ++seed) {
        INFO("seed " << seed);
        Random random(seed);
        RandomCommands commands([&random](uint64_t bound) { return random.below(bound); });
        commands.add_events();
        EventShard shard;
        for (int step = 0; step < 400; ++step) {
            shard.now = ClusterTime(shard.now.value() + random.below(500));
            shard.wall_ms = random.chance(1, 5) ? std::nullopt : std::optional(random.below(9999));
            shard.apply_bytes(commands.next(), step % 10 == 0);
            const bool owed = shard.state().owes_announcements();
            if (step % 20 == 0) shard.restart();
            REQUIRE(shard.state().owes_announcements() == owed);
        }
        CHECK(shard.state().counts().events_pending > 0);
    }
}

}  // namespace
}  // namespace quorate::cluster::testing
