// What feature level 9 adds to commands, answers, records and link items.
#include "cluster/exchange/traffic_fields.h"
#include "cluster/shard/answer_codec.h"
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

template <typename Item>
std::string bytes_read_back(const Item& item) {
    std::string bytes;
    RecordWriter out(bytes);
    FieldWriter{out}(item);
    RecordReader in(bytes);
    Item read;
    FieldReader{in}(read);
    REQUIRE(in.finished());
    std::string again;
    RecordWriter second(again);
    FieldWriter{second}(read);
    CHECK(again == bytes);
    return bytes;
}

TEST_CASE("The commands, answers and records of feature level 9 keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::StoredGroups);
    shard.add("SetClock", SetClock{{Term(2), ClusterTime(900), 1'700'000'000'000, 12'000}});

    mqtt::MessageView message = sample_message("t", "m", mqtt::QoS::ExactlyOnce);
    message.retain = true;
    const std::string live = flatten(message);
    const Destination member = Destination::to_connection(sample_connection());
    shard.add("Route.window",
              Route{"$share/g/t", member, mqtt::QoS::AtLeastOnce, false, RouteSerial(1), 20});
    shard.add("EnqueueGroup.always", EnqueueGroup{"g/t", live, {}, false, member, true});

    shard.attach("Attach", "reader", std::nullopt);
    Subscribe subscribe{SessionId(1), Epoch(1), {{"#", mqtt::QoS::AtLeastOnce}}};
    subscribe.requests[0].replay = true;
    shard.add("Subscribe", subscribe);
    const ReplayId id =
        std::get<SubscribeResult>(shard.actions.answers.at(0).result).filters.at(0).replay;
    shard.add("Enqueue.held", Enqueue{live, {}, {}});
    const std::string stored = flatten(sample_message("a", "m"));
    shard.add("Replay", Replay{SessionId(1), "#", id, {}, {stored}, Replay::Position{{}, "a"}});
    check_golden("level9/shard_commands.txt", shard.lines);
    check_golden("level9/shard_records.txt", dump_records(shard.store));

    std::string bytes;
    encode_answer(bytes, shard.actions.answers.at(0));
    check_golden("level9/answers.txt", {{"ReplayResult.output", bytes}});
    const auto read = decode_answer(bytes);
    REQUIRE(read.ok());
    CHECK(std::get<ReplayResult>(read->result).output.last_queued == MessageNumber(1));

    storage::MemoryStateStore store;
    fill_store(store, read_golden("level9/shard_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(store).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.counts().queued_messages == 2);
}

TEST_CASE("The link items of feature level 9 keep their bytes", "[formats]") {
    const Want want{ShardId(1), SessionId(2), Epoch(3), MessageNumber(4), 5, 6, 7, true, 20};
    RetainedPage page;
    page.output = {MessageNumber(8), 9};
    DeliveryView delivery;
    delivery.message = sample_message("t", "m");
    delivery.replayed = true;
    DeliveryBatch batch;
    batch.add(delivery);
    RecordReader in(batch.bytes);
    CHECK(DeliveryBatch().check(in));
    check_golden("level9/link_items.txt", {{"Want.window", bytes_read_back(want)},
                                           {"RetainedPage.output", bytes_read_back(page)},
                                           {"Delivery.replayed", batch.bytes}});
}

}  // namespace
}  // namespace quorate::cluster::formats
