// What feature level 14 adds to the commands and records of shards: rules and histories.
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The commands and records of rules and histories keep their bytes", "[formats]") {
    RecordedShard shard;
    const SessionId rule(1);
    const SessionId history(2);
    const std::string message = flatten(sample_message("t", "m"));
    shard.wall_ms = 1'700'000'000'000;
    shard.attach("Attach.rule", "$connector/r/0", std::nullopt);
    shard.add("Subscribe.rule", Subscribe{rule, Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    Attach attach;
    attach.client_id = "$connector/h/0";
    attach.session_expiry_s = kNeverExpires;
    attach.connection = sample_connection();
    attach.queue_limits = QueueLimits{1, 6400, QueuePolicy::DropOldest, 0, 1, true, 60};
    shard.add("Attach.history", attach);
    shard.add("Subscribe.history", Subscribe{history, Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    for (int i = 0; i < 5; ++i)
        shard.add("Enqueue." + std::to_string(i), Enqueue{message, {}, {}});
    shard.add("TrimHistory.budget", TrimHistory{history, 3, HistoryTrim::Budget});
    shard.add("TrimHistory.purge", TrimHistory{history, 4, HistoryTrim::Purge});
    shard.add("Forward", Forward{rule, Epoch(1), {MessageNumber(1)}, {message, message}});
    shard.add("KeepDeadLetter",
              KeepDeadLetter{rule, Epoch(1), DeadLetterKind::Queued, MessageNumber(2), 5, 1000, 1,
                             "cause", message, flatten(sample_message("$dead-letter/r", ""))});
    shard.add("Requeue", Requeue{rule, {message}});
    check_golden("level14/shard_commands.txt", shard.lines);
    check_golden("level14/shard_records.txt", dump_records(shard.store));

    storage::MemoryStateStore store;
    fill_store(store, read_golden("level14/shard_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(store).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.counts().outbox == 3);
    CHECK(loaded.session(rule).value().queued == 4);
    const HistoryPage page =
        loaded.plan_history_read({"$connector/h/0"}, ClusterTime(1000)).read(store, {});
    REQUIRE(page.messages.size() == 2);
    CHECK(page.messages[0].number == 4);
    CHECK(page.messages[0].time_ms == *shard.wall_ms);
}

}  // namespace
}  // namespace quorate::cluster::formats
