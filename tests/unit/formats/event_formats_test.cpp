// What feature level 13 adds for client events. The records hold every kind of event as JSON.
#include "cluster/group/command_batch.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

constexpr uint64_t kSampleWall_ms = 1'803'975'300'120;

SetLimits with_events(bool online) {
    SetLimits body{RecordedShard::options()};
    body.limits.client_events = true;
    body.limits.online_events = online;
    return body;
}

void connect_for_events(RecordedShard& shard, const std::string& name, std::string_view client,
                        mqtt::ProtocolVersion version) {
    Attach body;
    body.client_id = client;
    body.identity = "user \"\n\x01\xFF";
    body.protocol_version = version;
    body.session_expiry_s = 600;
    body.connection = sample_connection();
    body.facts = ClientFacts{"n2", "192.0.2.7:50112", "tls://0.0.0.0:8883", 60};
    shard.add(name, body);
}

// Sessions 2 and 3.
void end_in_every_way(RecordedShard& shard) {
    for (uint8_t cause = 0; cause <= static_cast<uint8_t>(DisconnectCause::NodeDown); ++cause) {
        connect_for_events(shard, "Attach.facts", "a/b", mqtt::ProtocolVersion::V31);
        Detached body{SessionId(2), Epoch(cause + 1U), DetachHow::Lost, {}, {}};
        body.cause = static_cast<DisconnectCause>(cause);
        shard.add("Detached.cause", body);
    }
    shard.add("EndSession", EndSession{"a/b"});
    shard.attach("Attach.gateway", "sensor", GatewayRequest{});
    shard.add("Detached", Detached{SessionId(3), Epoch(1), DetachHow::Normal, 0, {}});
}

TEST_CASE("Client events, their commands and their records keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.wall_ms = kSampleWall_ms;
    shard.attach("Attach", "late", std::nullopt);
    shard.add("SetLimits.clients", with_events(false));
    end_in_every_way(shard);
    shard.add("SetLimits.online", with_events(true));
    shard.add("AnnounceClients", AnnounceClients{{SessionId(1), SessionId(9)}});
    const std::string long_id(400, '+');
    connect_for_events(shard, "Attach.long", long_id, mqtt::ProtocolVersion::V311);
    shard.add("Detached", Detached{SessionId(4), Epoch(1), DetachHow::Normal, {}, {}});
    connect_for_events(shard, "Attach.holder", "twice", mqtt::ProtocolVersion::V5);
    connect_for_events(shard, "Attach.waiting", "twice", mqtt::ProtocolVersion::V5);
    mqtt::MessageView online = sample_message("$events/online/late", "{}", mqtt::QoS::ExactlyOnce);
    online.retain = online.exempt = true;
    shard.add("Retain.exempt", Retain{flatten(online)});
    CHECK(shard.state.counters().events_disconnected == 14);
    check_golden("level13/event_commands.txt", shard.lines);
    check_golden("level13/event_records.txt", dump_records(shard.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level13/event_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.counts().events_pending == loaded.counts().outbox);
    CHECK(loaded.counts().retained_exempt == 1);
    CHECK_FALSE(loaded.owes_announcements());
}

TEST_CASE("An entry keeps its bytes with and without a wall time", "[formats]") {
    CommandBatch batch;
    GoldenLines lines;
    batch.add("command");
    lines.push_back({"kind1", std::string(batch.seal(ClusterTime(7)).text())});
    batch.add("command");
    lines.push_back({"kind3", std::string(batch.seal(ClusterTime(7), kSampleWall_ms).text())});
    CHECK(to_hex(lines[0].bytes) == "0107000000000000000100000007000000636f6d6d616e64");
    check_golden("level13/event_entries.txt", lines);
    CHECK_FALSE(CommandReader(lines[0].bytes).wall_ms());
    CommandReader reader(lines[1].bytes);
    CHECK(reader.time() == ClusterTime(7));
    CHECK(reader.wall_ms() == kSampleWall_ms);
    CHECK(reader.next() == "command");
    CHECK(reader.finished());
}

}  // namespace
}  // namespace quorate::cluster::formats
