// What feature level 7 adds to messages, commands and records.
#include "cluster/group/group_ids.h"
#include "cluster/meta/meta_state.h"
#include "cluster/shard/shard_state.h"
#include "proto/mqtt/origin.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {
namespace {

constexpr mqtt::Origin kSampleOrigin{1'700'000'000'000'001, "client", "user"};

std::string with_origin(mqtt::MessageView message) {
    std::string origin;
    mqtt::encode_origin(origin, kSampleOrigin);
    message.origin = origin;
    return flatten(message);
}

TEST_CASE("The origin of a message keeps its bytes", "[formats]") {
    mqtt::MessageView will = sample_message("a", "gone");
    will.author = mqtt::kTrustedAuthor;
    check_golden("level7/messages.txt",
                 {{"origin", with_origin(full_message())}, {"trusted_will", flatten(will)}});
    const std::string bytes = golden_bytes("level7/messages.txt", "origin");
    const auto read = mqtt::decode_message(bytes).value_or(mqtt::MessageView());
    CHECK(mqtt::decode_origin(read.origin) == kSampleOrigin);
    CHECK(read.author == full_message().author);
}

TEST_CASE("The shard commands of level 7 and what they store keep their bytes", "[formats]") {
    ShardOptions options;
    options.rules = ShardRules::FlowControl;
    ShardState state({ShardId(0), {1, 0}}, options);
    storage::MemoryStateStore store;
    REQUIRE(state.load(store).ok());
    GoldenLines lines;
    Actions actions;
    uint64_t number = 0;
    const auto add = [&](const std::string& name, LaneClass lane, const CommandBody& body) {
        std::string bytes;
        const CommandNumber own(lane == LaneClass::Leader ? 0 : ++number);
        encode_command(bytes, {sample_lane(lane), own, 7, {}}, body);
        const auto decoded = decode_command(bytes);
        REQUIRE(decoded.ok());
        lines.push_back({name, {}});
        encode_command(lines.back().bytes, decoded->header, decoded->body);
        CHECK(lines.back().bytes == bytes);
        storage::StateBatch batch;
        REQUIRE(state.apply(ClusterTime(1000), bytes, batch, actions).ok());
        state.end_entry(batch);
        REQUIRE(store.write(batch).ok());
    };
    Attach attach;
    attach.client_id = "client";
    attach.session_expiry_s = kNeverExpires;
    attach.connection = sample_connection();
    attach.queue_limits = QueueLimits{11, 12'000, QueuePolicy::Reject, 1, 2, true};
    add("Attach.partition", LaneClass::Control, attach);
    add("Subscribe", LaneClass::Control,
        Subscribe{SessionId(1), Epoch(1), {{"#", mqtt::QoS::AtLeastOnce}}});
    for (const std::string topic : {"a", "b", "c", "d"}) {
        const std::string message = with_origin(sample_message(topic, "m", mqtt::QoS::AtMostOnce));
        add("Enqueue.promoted." + topic, LaneClass::Leader, Enqueue{message, {}, {}, true});
    }
    add("Release.all", LaneClass::Control, Release{SessionId(1), Epoch(1), PacketId(0)});
    add("Attach.waiting", LaneClass::Control, attach);
    check_golden("level7/shard_commands.txt", lines);
    check_golden("level7/shard_records.txt", dump_records(store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level7/shard_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, options);
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == state.digest());
    const SessionView session = loaded.session("client").value_or(SessionView{});
    CHECK(session.queue_limits == attach.queue_limits);
    CHECK((session.queued > 0 && session.queued < 4));
}

TEST_CASE("The meta command of level 7 and its record keep their bytes", "[formats]") {
    MetaState state;
    storage::MemoryStateStore store;
    const auto apply = [&](const MetaCommandBody& body) {
        std::string bytes;
        encode_meta_command(bytes, 1001, body);
        storage::StateBatch batch;
        REQUIRE(state.apply(bytes, batch).ok());
        REQUIRE(store.write(batch).ok());
        return bytes;
    };
    FormCluster form{77, {1, 0}, 1, {{"n1", "n1"}}, {}};
    for (const GroupId group : {kMetaGroup, kWildcardsGroup, group_of(ShardId(0))})
        form.groups.push_back({group, {NodeId(1)}, {}});
    apply(form);
    apply(StartNode{NodeId(1), "n1", 7});
    check_golden("level7/meta_commands.txt",
                 {{"ChangeConnector.create", apply(ChangeConnector{"sink", "record", 0})},
                  {"ChangeConnector.remove", apply(ChangeConnector{"other", "", 0x1122})}});
    check_golden("level7/meta_records.txt", dump_records(store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level7/meta_records.txt"));
    REQUIRE(state.load(stored).ok());
    CHECK((*state.connectors() == MetaTexts{{"sink", "record"}}));
}

}  // namespace
}  // namespace quorate::cluster::formats
