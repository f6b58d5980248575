// What feature level 18 adds to delayed messages and to commands to devices.
#include "cluster/shard/answer_codec.h"
#include "tests/unit/formats/recorded_shard.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Delayed wills, delayed outputs and cancelled commands keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::KeptMessages);
    const std::string message = testing::flat("t", "x", mqtt::QoS::ExactlyOnce);
    Attach attach;
    attach.client_id = "c";
    attach.session_expiry_s = 600;
    attach.receive_maximum = 1;
    attach.connection = sample_connection();
    attach.will = WillRequest{message, 3, 5};
    shard.add("Attach", attach);
    shard.add("Subscribe", Subscribe{SessionId(1), Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    shard.add("Enqueue", Enqueue{message, {}, {}});
    shard.add("SendToDevice", SendToDevice{"c", false, message, {}, true});
    const BodyId command = shard.state.device_commands().all().begin()->first;
    shard.add("CancelDeviceCommands", CancelDeviceCommands{{command}});
    CHECK(shard.state.device_commands().empty());
    shard.add("Forward", Forward{SessionId(1), Epoch(1), {MessageNumber(1)}, {message}, {7}});
    shard.add("Delay", Delay{message, 9});
    shard.lines.push_back({"DelayResult", {}});
    encode_answer(shard.lines.back().bytes, shard.actions.answers.at(0));
    check_golden("level18/delay_commands.txt", shard.lines);
    check_golden("level18/delay_records.txt", dump_records(shard.store));

    const auto answer = decode_answer(golden_bytes("level18/delay_commands.txt", "DelayResult"));
    REQUIRE(answer.ok());
    CHECK(shard.state.delayed().all().contains(std::get<DelayResult>(answer->result).key));
    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level18/delay_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.counts().delayed == 2);
}

}  // namespace
}  // namespace quorate::cluster::formats
