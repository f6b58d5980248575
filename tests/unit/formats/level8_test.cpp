// What feature level 8 adds to commands, answers and records.
#include "cluster/shard/answer_codec.h"
#include "cluster/shard/shard_state.h"
#include "proto/mqtt/origin.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The commands, answers and records of sleeping clients keep their bytes", "[formats]") {
    RecordedShard shard;
    const std::string will = flatten(sample_message("will", "gone"));
    const std::string message = flatten(sample_message("t", "m", mqtt::QoS::AtMostOnce));
    for (const uint64_t number : {1U, 2U}) {
        const SessionId id(number);
        const std::string client = number == 1 ? "asleep" : "woken";
        shard.attach("Attach." + client, client, GatewayRequest{false, number == 1, number == 2});
        shard.add("RegisterTopic." + client, RegisterTopic{id, Epoch(1), 0x0102, "a/b"});
        shard.add("SetWill." + client, SetWill{id, Epoch(1), will});
        shard.add("Subscribe." + client, Subscribe{id, Epoch(1), {{"t", mqtt::QoS::AtMostOnce}}});
        shard.add("Detached." + client, Detached{id, Epoch(1), DetachHow::Asleep, {}, {}, 90});
    }
    shard.add("Enqueue.sleepers", Enqueue{message, {}, {}, true, {SessionId(1), SessionId(2)}});
    shard.attach("Attach.wake", "woken", GatewayRequest{.wake = true});
    Answer answer = shard.actions.answers.at(0);
    std::get<AttachResult>(answer.result).gateway->will = will;
    shard.attach("Attach.waiting", "woken", GatewayRequest{.wake = true});
    check_golden("level8/shard_commands.txt", shard.lines);
    check_golden("level8/shard_records.txt", dump_records(shard.store));

    std::string bytes;
    encode_answer(bytes, answer);
    check_golden("level8/answers.txt", {{"AttachResult.gateway", bytes}});
    const auto read = decode_answer(golden_bytes("level8/answers.txt", "AttachResult.gateway"));
    REQUIRE(read.ok());
    const auto& gateway = std::get<AttachResult>(read->result).gateway;
    REQUIRE(gateway != nullptr);
    CHECK(gateway->topics == std::vector<GatewayResult::Topic>{{0x0102, "a/b"}});
    CHECK(gateway->sleep_s == 90);
    CHECK(gateway->will == will);

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level8/shard_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    const SessionView session = loaded.session("asleep").value_or(SessionView{});
    // style-exempt(sleep): a time in the state, not a pause
    CHECK(session.sleep_until == ClusterTime(91'000));
    CHECK(session.queued == 1);
    CHECK(loaded.stored_will(session.id).value() == will);
}

TEST_CASE("A brief origin keeps its bytes", "[formats]") {
    const mqtt::Origin origin{1'700'000'000'000'001, "client", "user", std::nullopt, {}, true};
    GoldenLines lines{{"brief", {}}};
    mqtt::encode_origin(lines[0].bytes, origin);
    check_golden("level13/origins.txt", lines);
    CHECK(mqtt::decode_origin(read_golden("level13/origins.txt").at(0).bytes) == origin);
}

TEST_CASE("The origins of Sparkplug messages keep their bytes", "[formats]") {
    mqtt::Origin certificate{1'700'000'000'000'001, "client", "user"};
    mqtt::Origin data = certificate;
    certificate.writer = mqtt::WriterConnection{3, 4, 1'700'000'000'000'000};
    data.birth = "birth";
    GoldenLines lines{{"certificate", {}}, {"data", {}}};
    mqtt::encode_origin(lines[0].bytes, certificate);
    mqtt::encode_origin(lines[1].bytes, data);
    check_golden("level8/origins.txt", lines);
    const GoldenLines stored = read_golden("level8/origins.txt");
    CHECK(mqtt::decode_origin(stored.at(0).bytes) == certificate);
    CHECK(mqtt::decode_origin(stored.at(1).bytes) == data);
}

}  // namespace
}  // namespace quorate::cluster::formats
