// What feature level 11 adds to the sessions of MQTT-SN clients.
#include "cluster/exchange/parcel_codec.h"
#include "cluster/shard/answer_codec.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The notes and the association of a sleeper keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.attach("Attach", "asleep", GatewayRequest{});
    shard.add(
        "Detached.farewell",
        Detached{
            SessionId(1), Epoch(1), DetachHow::Asleep, {}, {}, 90, GatewayFarewell{"notes", true}});
    check_golden("level11/gateway_commands.txt", shard.lines);
    check_golden("level11/gateway_records.txt", dump_records(shard.store));
    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level11/gateway_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());

    shard.attach("Attach.wake", "asleep", GatewayRequest{.wake = true});
    LoopParcel parcel;
    parcel.let_go.push_back({ShardId(3), shard.actions.let_go.at(0)});
    GoldenLines lines{{"AttachResult.notes", {}}, {"LetGo.association", {}}};
    encode_answer(lines[0].bytes, shard.actions.answers.at(0));
    encode_parcel(lines[1].bytes, parcel);
    check_golden("level11/gateway_answers.txt", lines);
    const auto answer = decode_answer(lines[0].bytes);
    REQUIRE(answer.ok());
    CHECK(std::get<AttachResult>(answer->result).gateway->notes == "notes");
    const auto read = decode_loop_parcel(lines[1].bytes);
    REQUIRE(read.ok());
    CHECK((*read)->let_go.at(0).shard == ShardId(3));
    CHECK((*read)->let_go.at(0).let_go ==
          LetGo{sample_connection(), SessionId(1), Epoch(1), false, true});
}

}  // namespace
}  // namespace quorate::cluster::formats
