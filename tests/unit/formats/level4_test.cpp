// What feature level 4 adds to commands, answers and parcels. Its records are in the fixtures.
#include "cluster/exchange/parcel_codec.h"
#include "cluster/shard/answer_codec.h"
#include "cluster/shard/command.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The commands of level 4 keep their bytes", "[formats]") {
    GoldenLines lines;
    const auto add = [&lines](const std::string& name, const CommandBody& body) {
        std::string bytes;
        encode_command(bytes, {sample_lane(LaneClass::Control), CommandNumber(6), 7, {}}, body);
        const auto decoded = decode_command(bytes);
        REQUIRE(decoded.ok());
        lines.push_back({name, {}});
        encode_command(lines.back().bytes, decoded->header, decoded->body);
        CHECK(lines.back().bytes == bytes);
    };
    const std::string message = flatten(full_message());
    Attach attach;
    attach.client_id = "client";
    attach.connection = sample_connection();
    attach.queue_limits = QueueLimits{11, 12, QueuePolicy::Pace};
    add("Attach.limits", attach);
    ShardLimits limits;
    limits.queue_full = QueuePolicy::Pace;
    limits.rules = ShardRules::FlowControl;
    add("SetLimits.pace", SetLimits{limits});
    add("EnqueueGroup.drop_oldest", EnqueueGroup{"g/b", message, sample_source(), true});
    add("TrimQueue", TrimQueue{SessionId(21), Epoch(22), MessageNumber(23), QueueBudget::Index});
    add("Evict", Evict{SessionId(21), Epoch(22), QueueBudget::Index});
    add("CapQueue", CapQueue{SessionId(21), "g/b", 24, QueueBudget::Index});
    add("EndSession.only_if", EndSession{"client", {{SessionId(21), Epoch(22)}}});
    check_golden("level4/shard_commands.txt", lines);
}

TEST_CASE("The answers and parcel sections of level 4 keep their bytes", "[formats]") {
    LoopParcel loop;
    const auto answer = [&loop](CommandResult result) {
        GroupAnswer routed;
        routed.answer.lane = sample_lane(LaneClass::Control);
        routed.answer.result = std::move(result);
        loop.answers.push_back(std::move(routed));
    };
    AttachResult attached;
    attached.dropped = 31;
    answer(attached);
    EnqueueResult enqueued;
    enqueued.hold_ms = 32;
    answer(enqueued);
    OutboxPutResult put;
    put.hold_ms = 33;
    answer(put);
    DeliveryView delivery;
    delivery.number = MessageNumber(4);
    delivery.packet_id = PacketId(34);
    delivery.message = full_message();
    loop.deliveries.add(delivery);
    loop.let_go.push_back({ShardId(3), {sample_connection(), SessionId(21), Epoch(22), true}});
    loop.taken.taken.push_back({5, 6, mqtt::ReasonCode::Success, 35});
    loop.stream_answers.emplace_back().hold_ms = 36;
    loop.backlogs.push_back({sample_connection()});
    loop.receipts.push_back({ShardId(3), 41});
    loop.outbox_reports.push_back({sample_connection(), true, false, {42, 43}});

    WorkerParcel worker;
    worker.presence.push_back(
        {ShardId(3), "g/b", Destination::to_session(ShardId(5), SessionId(6)), true, 37, Term(40)});
    worker.done.push_back({ShardId(3), {}, OutboxNumber(8), 38});
    worker.copy_answers.emplace_back().hold_ms = 39;
    worker.receipts.push_back({ShardId(3), 44, "t"});
    worker.outbox_queries.push_back({ShardId(3), sample_connection(), 45, true});
    worker.transfer_notices.push_back({ShardId(3), Term(46), 47, TransferNotice::Step::Confirm});
    worker.transfer_acks.push_back({ShardId(3), 48, 49});

    GoldenLines lines{{"loop", {}}, {"worker", {}}};
    encode_parcel(lines[0].bytes, loop);
    encode_parcel(lines[1].bytes, worker);
    check_golden("level4/parcels.txt", lines);

    const auto loop_read = decode_loop_parcel(lines[0].bytes);
    const auto worker_read = decode_worker_parcel(lines[1].bytes);
    REQUIRE((loop_read.ok() && worker_read.ok()));
    std::string again;
    encode_parcel(again, **loop_read);
    encode_parcel(again, **worker_read);
    CHECK(to_hex(again) == to_hex(lines[0].bytes + lines[1].bytes));
    (*loop_read)->deliveries.for_each([](const DeliveryView& read) {
        CHECK(read.packet_id == PacketId(34));
    });
}

}  // namespace
}  // namespace quorate::cluster::formats
