// What suspended subscriptions add to the commands and records of shards (level 18).
#include "tests/unit/formats/recorded_shard.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Suspensions have these bytes, and their records load", "[formats][R-20]") {
    using State = Suspensions::State;
    RecordedShard shard;
    const std::string message = testing::flat("t/a", "x");
    const Suspensions rights{{{"t/#", {State::Suspended, mqtt::QoS::AtLeastOnce}}, {"u", {}}},
                             {{"v", {State::Lapsed}}}};
    shard.attach("Attach", "c", {});
    shard.add("Subscribe", Subscribe{SessionId(1), Epoch(1), {{"t/#", mqtt::QoS::AtLeastOnce}}});
    shard.add("Enqueue", Enqueue{message, {}, {}});
    shard.add("Suspend",
              Suspend{SessionId(1), Epoch(1), SuspendChange::Widen, MessageNumber(1), rights});
    shard.add("SetAside", SetAside{SessionId(1), Epoch(1), MessageNumber(1), message, {7}});
    check_golden("level18/suspension_commands.txt", shard.lines);
    check_golden("level18/suspension_records.txt", dump_records(shard.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level18/suspension_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.is_suspended(SessionId(1), "t/#"));
    CHECK(loaded.counts().queued_messages == 1);
}

}  // namespace
}  // namespace quorate::cluster::formats
