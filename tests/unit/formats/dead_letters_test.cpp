// What feature level 11 adds to the commands and records of shards for dead letters.
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The commands and records of dead letters keep their bytes", "[formats]") {
    RecordedShard shard;
    const SessionId session(1);
    const std::string message = flatten(sample_message("t", "m", mqtt::QoS::AtLeastOnce));
    shard.attach("Attach", "$connector/c/0", std::nullopt);
    shard.add("Subscribe", Subscribe{session, Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    shard.add("Enqueue", Enqueue{message, {}, {}});
    using enum DeadLetterKind;
    for (const DeadLetterKind kind : {Live, Queued, Live, Inbound, Partial, Inbound}) {
        shard.add("KeepDeadLetter." + std::to_string(shard.lines.size()),
                  KeepDeadLetter{session, Epoch(1), kind, MessageNumber(kind == Queued ? 1 : 0), 5,
                                 1000, 1'700'000'000'000, "cause", message});
    }
    shard.add("TakeDeadLetters", TakeDeadLetters{session, DeadLetterFate::Redrive, 9, {5, 6}});
    check_golden("level11/dead_letter_commands.txt", shard.lines);
    check_golden("level11/dead_letter_records.txt", dump_records(shard.store));

    storage::MemoryStateStore store;
    fill_store(store, read_golden("level11/dead_letter_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(store).ok());
    CHECK(loaded.digest() == shard.state.digest());
    const SessionView view = loaded.session(session).value();
    CHECK(view.queued == 2);
    CHECK(view.dead_letters.messages == 4);
    CHECK(view.dead_letters.dropped == 1);
    CHECK(loaded.dead_letter_of(session, MessageNumber(1)) == 2);
}

TEST_CASE("A dead letter of some records has the place of its message", "[formats][R-12]") {
    RecordedShard shard;
    const SessionId session(1);
    const auto flat = [](std::string_view payload) {
        return flatten(sample_message("t", payload, mqtt::QoS::AtLeastOnce));
    };
    shard.attach("", "$connector/c/0", std::nullopt);
    shard.add("", Subscribe{session, Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    for (const char* payload : {"first", "second"})
        shard.add("", Enqueue{flat(payload), {}, {}});
    shard.add("", KeepDeadLetter{session, Epoch(1), DeadLetterKind::Live, MessageNumber(1), 5, 1000,
                                 1, "", flat("part of the first")});
    shard.add("", KeepDeadLetter{session, Epoch(1), DeadLetterKind::Queued, MessageNumber(2), 5,
                                 1000, 1, "", flat("second")});
    shard.add("", Detached{session, Epoch(1), DetachHow::Lost, {}, {}});
    shard.add("", TakeDeadLetters{session, DeadLetterFate::Redrive, 9});
    std::vector<std::string> queued;
    const auto note = [&queued](const QueueEntryView& entry) {
        queued.emplace_back(entry.message.payload);
        return true;
    };
    REQUIRE(shard.state.read_queue(session, {}, 9, 1000, ClusterTime(1000), note).ok());
    CHECK(queued == std::vector<std::string>{"first", "part of the first", "second"});
}

}  // namespace
}  // namespace quorate::cluster::formats
