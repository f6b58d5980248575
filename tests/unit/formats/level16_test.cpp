// What feature level 16 adds to commands and records, and to how they are applied.
#include <array>
#include <bit>

#include "broker/connector/runtime/record.h"
#include "cluster/exchange/traffic_fields.h"
#include "cluster/group/term_starts.h"
#include "cluster/sessions/denials.h"
#include "cluster/sessions/repeat_filter.h"
#include "cluster/shard/answer_codec.h"
#include "cluster/steward/disk_judge.h"
#include "proto/mqtt/origin.h"
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Commands and records of level 16 keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::LayoutBounds);
    shard.add("RecallShared", RecallShared{SessionId(1), "g/t"});
    check_golden("level16/shard_commands.txt", shard.lines);
    check_golden("level16/shard_records.txt", dump_records(shard.store));

    broker::connector::Record held;
    held.text = "text";
    held.held_until_ms = 1'800'000'000'000;
    check_golden("level16/connector_records.txt", {{"held", encode_record(held)}});
    CHECK(broker::connector::decode_record(golden_bytes("level16/connector_records.txt", "held")) ==
          held);
}

TEST_CASE("A subscription with a copy of its own keeps its bytes", "[formats]") {
    RecordedShard shard;
    Attach attach;
    attach.client_id = "c";
    attach.session_expiry_s = kNeverExpires;
    attach.connection = sample_connection();
    shard.add("Attach", attach);
    shard.add("Subscribe", Subscribe{SessionId(1),
                                     Epoch(1),
                                     {{.filter = "t", .subscription_id = 7, .own_copy = true}}});
    check_golden("level16/copy_commands.txt", shard.lines);
    check_golden("level16/copy_records.txt", dump_records(shard.store));
}

TEST_CASE("Prompt removal of level 16 keeps its bytes, and leaves no entry", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::PromptRemoval);
    Attach attach;
    attach.client_id = "c";
    attach.session_expiry_s = kNeverExpires;
    attach.connection = sample_connection();
    shard.add("Attach", attach);
    shard.add("Subscribe", Subscribe{SessionId(1), Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    std::string flat;
    mqtt::MessageView message;
    message.topic = "t";
    message.qos = mqtt::QoS::AtLeastOnce;
    mqtt::encode_message(flat, message);
    shard.add("Enqueue", Enqueue{flat, {}, {}});
    shard.add("Ack", Ack{SessionId(1), Epoch(1), {{MessageNumber(1), AckKind::Puback}}});
    check_golden("level16/removal_commands.txt", shard.lines);
    check_golden("level16/removal_records.txt", dump_records(shard.store));
}

TEST_CASE("Totals, settings, holds and crashes of level 16 keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::Isolation);
    Route member{"$share/g/t", Destination::to_session(ShardId(0), SessionId(1)),
                 mqtt::QoS::AtLeastOnce, false, RouteSerial(1)};
    member.settings = {
        7, QueueLimits{.messages_max = 5, .bytes_max = 2048, .total_bytes = 4096, .account = 9}};
    shard.add("Route", member);
    shard.add("CapQueue", CapQueue{{}, "g/t", 1, QueueBudget::Total});
    shard.add("TrimGroup", TrimGroup{"g/t"});
    shard.add("HoldRule", HoldRule{1, 2, true});
    check_golden("level16/isolation_commands.txt", shard.lines);
    check_golden("level16/isolation_records.txt", dump_records(shard.store));

    broker::connector::Record crashed;
    crashed.crashed_at_ms = 1'800'000'000'000;
    crashed.crashed_node = "n1";
    crashed.quarantined = true;
    const mqtt::Origin output{1, "client", "user", {}, {}, true, 3};
    std::string origin;
    mqtt::encode_origin(origin, output);
    const std::string file = "level16/isolation_values.txt";
    check_golden(file, {{"crashed", encode_record(crashed)}, {"output", origin}});
    CHECK(broker::connector::decode_record(golden_bytes(file, "crashed")) == crashed);
    CHECK(mqtt::decode_origin(origin) == output);
}

template <typename Item>
std::string level16_link_bytes(const Item& item) {
    std::string bytes;
    std::string again;
    RecordWriter out(bytes);
    FieldWriter{out}(item);
    RecordReader in(bytes);
    Item read;
    FieldReader{in}(read);
    CHECK(in.finished());
    RecordWriter rewrite(again);
    FieldWriter{rewrite}(read);
    CHECK(again == bytes);
    return bytes;
}

TEST_CASE("Restarts, past terms and disk reports of level 16 keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::LayoutBounds);
    shard.attach("Attach", "$connector/c/0", {});
    shard.add("BeginTimeline", BeginTimeline{0x1122334455667788, Term(2000)});
    TermStarts terms;
    terms.add({LogIndex(7), Term(2000)});
    storage::StateBatch batch;
    terms.write(batch);
    REQUIRE(shard.store.write(batch).ok());
    DiskJudge judge;
    const storage::DiskPace pace{.last = std::chrono::seconds(1)};
    (void)judge.tick({}, pace, {});
    shard.lines.push_back({"disk-report", judge.tick({}, pace, {}).report});
    check_golden("level16/restart_commands.txt", shard.lines);
    check_golden("level16/restart_records.txt", dump_records(shard.store));
}

TEST_CASE("Timelines, denials and barriers of level 16 keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::LayoutBounds);
    shard.add("BeginTimeline", BeginTimeline{0x1122334455667788});
    shard.attach("Attach", "$connector/c/0", {});
    std::string attached;
    encode_answer(attached, shard.actions.answers.at(0));
    HistoryReply page;
    page.page.timelines = *std::get<AttachResult>(decode_answer(attached).value().result).timelines;
    const Destination member = Destination::to_session(ShardId(0), SessionId(1));
    shard.add("GroupPick", GroupPick{"g/t", {MessageNumber(2), member, false, MessageNumber(1)}});
    shard.add("OutboxReturn", OutboxReturn{{OutboxTargetKind::Node, {}, Incarnation(1)},
                                           {OutboxNumber(1)},
                                           ReturnCause::Denied});
    shard.add("DropDenied", DropDenied{"g/t", MessageNumber(1)});
    check_golden("level16/timeline_commands.txt", shard.lines);
    check_golden("level16/timeline_records.txt", dump_records(shard.store));

    mqtt::MessageView message;
    message.topic = "t";
    SharedDelivery delivery;
    delivery.message = SharedBytes(as_bytes(Denials::add(message, member)));
    delivery.ordered = true;
    const GroupPublish barrier{{}, {ShardId(0), "g/t"}, 1, delivery.message, {}, false, {}, true};
    const SharedPresence presence{ShardId(0), "g/t", member, false, 0, Term(1), 9};
    check_golden("level16/link_items.txt",
                 {{"AttachResult", attached},
                  {"HistoryReply", level16_link_bytes(page)},
                  {"SharedDelivery", level16_link_bytes(delivery)},
                  {"barrier", level16_link_bytes(barrier)},
                  {"SharedPresence", level16_link_bytes(presence)},
                  {"SharedAck", level16_link_bytes(SharedAck{{}, 1, SharedAck::Kind::Denied})}});
}

TEST_CASE("The six flags of rules decode only as leaders have set them", "[formats]") {
    // In the order in which they came; the last is in the byte of the queue's flags.
    constexpr std::array<unsigned, 6> kFlags{2, 4, 8, 64, 128, 2 << 8};
    constexpr std::size_t kQueueFlagsAt = 13;
    std::string bytes;
    RecordWriter out(bytes);
    kInitialLimits.write(out);
    for (unsigned mixture = 0; mixture < 64; ++mixture) {
        unsigned flags = 0;
        for (unsigned i = 0; i < kFlags.size(); ++i)
            flags |= (mixture >> i & 1U) * kFlags.at(i);
        bytes.back() = static_cast<char>(flags);
        bytes[kQueueFlagsAt] = static_cast<char>(flags >> 8U);
        RecordReader in(bytes);
        const ShardLimits limits = ShardLimits::read(in);
        CHECK(in.finished() == std::has_single_bit(mixture + 1));
        if (!in.finished()) continue;
        CHECK(limits.rules == static_cast<ShardRules>(std::popcount(mixture)));
        std::string again;
        RecordWriter rewritten(again);
        limits.write(rewritten);
        CHECK(again == bytes);
    }
}

TEST_CASE("Level 16 lifts the caps on a shard's streams and retained bytes", "[formats][R-5]") {
    ShardOptions options = with_initial_limits({});
    options.retained_bytes_max = 1;
    ShardState state({ShardId(0), {512, 0}}, options);
    const auto apply = [&state](const CommandBody& body) {
        std::string bytes;
        encode_command(bytes, {sample_lane(LaneClass::Leader), {}, 0, {}}, body);
        storage::StateBatch batch;
        Actions actions;
        REQUIRE(state.apply(ClusterTime(1), bytes, batch, actions).ok());
        return actions.answers.at(0).code;
    };
    mqtt::MessageView message;
    message.topic = message.payload = "t";
    std::string flat;
    mqtt::encode_message(flat, message);
    const auto enqueue = [&](uint32_t pair) {
        OutboxSource source;
        source.stream.source = ShardId(pair / 512);
        source.stream.target.shard = ShardId(pair % 512);
        source.number = OutboxNumber(1);
        return apply(Enqueue{flat, source, {}});
    };
    uint32_t pair = 0;
    while (pair < RepeatFilters::kStreamsMax)
        REQUIRE(enqueue(pair++) == AnswerCode::Applied);
    CHECK(enqueue(pair) == AnswerCode::LimitExceeded);
    CHECK(state.counters().dropped[DropReason::Refused] == 1);
    CHECK(apply(Retain{flat}) == AnswerCode::LimitExceeded);

    CHECK(apply(SetLimits{{.rules = ShardRules::LayoutBounds}}) == AnswerCode::Applied);
    CHECK(apply(SetLimits{{.rules = ShardRules::RouteSelectors}}) == AnswerCode::StaleEpoch);
    while (pair < 512 * 512)
        REQUIRE(enqueue(pair++) == AnswerCode::Applied);
    CHECK(state.counters().outbox_repeats == 0);
    CHECK(apply(Retain{flat}) == AnswerCode::Applied);
}

}  // namespace
}  // namespace quorate::cluster::formats
