// What feature level 18 adds to shards so that full queues keep what was acknowledged.
#include "cluster/sessions/outbox.h"
#include "tests/unit/formats/recorded_shard.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::formats {
namespace {

constexpr std::string_view kJobs = "g/t/#";
constexpr QueueSettings kSmallQueue{.limits = {4, 4096, QueuePolicy::Pace}};

OutboxSource from_outbox(uint64_t number, OutboxMark mark = OutboxMark::None) {
    return {{ShardId(0), Generation(1), {}}, OutboxNumber(number), {}, {}, mark};
}

AnswerCode offer(RecordedShard& shard, std::string_view group,
                 const std::optional<OutboxSource>& source = {}) {
    shard.add("EnqueueGroup", EnqueueGroup{group, testing::flat("t/a", "x"), source, true});
    return shard.actions.answers.at(0).code;
}

TEST_CASE("Holds, marks and kept policies keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.add("DeclareQueue", DeclareQueue{kJobs, QueueSettings{.limits = {1, 4096}}});
    REQUIRE(offer(shard, kJobs) == AnswerCode::Applied);
    shard.set_rules(ShardRules::KeptMessages);
    shard.add("Chosen", DeclareQueue{"h/t", QueueSettings{.limits = {9, 4096}, .chosen = true}});
    shard.add("OnlyIfEmpty", DeclareQueue{kJobs, std::nullopt, true});
    const std::string message = testing::flat("t/a", "x");
    shard.add("Sourceless", Enqueue{message, from_outbox(1, OutboxMark::Sourceless), {}});
    shard.add("Admitted",
              EnqueueGroup{.group = "h/t", .message = message, .source = {}, .admitted = true});
    shard.add("HoldRule", HoldRule{0, 7, false, TopicHold{{"t/#", "u"}, 1, 2, 3, 4, "g/t"}});
    shard.add("ReleaseDelayed", ReleaseDelayed{0, {{ClusterTime(1), BodyId(2)}}});
    shard.attach("Attach", "c", {});
    shard.add("Subscribe",
              Subscribe{SessionId(1), Epoch(1), {{"$share/h/t", mqtt::QoS::AtLeastOnce}}});
    shard.add("Enqueue", Enqueue{message, {}, Restriction{{SessionId(1)}, "$share/h/t"}});
    shard.add("Ack", Ack{SessionId(1), Epoch(1), {{MessageNumber(1), AckKind::PubrecError}}});
    check_golden("level18/kept_commands.txt", shard.lines);
    check_golden("level18/kept_records.txt", dump_records(shard.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level18/kept_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.group_queue(kJobs).declared->keeps_old_policy);
    CHECK(loaded.group_queue("h/t").declared->chosen);
    std::vector<OutboxMark> marks;
    loaded.outbox().for_each([&marks](const OutboxEntry& each) { marks.push_back(each.mark); });
    CHECK(marks == std::vector{OutboxMark::Rejected});
}

TEST_CASE("A run of picks and a joined page keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.add("SetLimits", SetLimits{{.outbox_entries_max = 4}});
    const Destination member = Destination::to_session(ShardId(0), SessionId(7));
    shard.add("Route",
              Route{"$share/g/t/#", member, mqtt::QoS::AtLeastOnce, false, RouteSerial(1)});
    for (int i = 0; i < 5; ++i)
        REQUIRE(offer(shard, kJobs) == AnswerCode::Applied);
    const auto pick = [&member](uint64_t number, uint64_t after = 0) {
        return MessagePick{MessageNumber(number), member, true, MessageNumber(after)};
    };
    // The second is not queued, the third would overtake, and the outbox takes only two picks.
    shard.add("GroupPick", GroupPick{kJobs, pick(1), {pick(9), pick(3, 2), pick(2, 1), pick(4)}});
    const Answer answer = shard.actions.answers.at(0);
    CHECK(answer.code == AnswerCode::NotFound);
    CHECK(std::get<GroupPickResult>(answer.result).moved == 0b01001);
    CHECK(std::get<GroupPickResult>(answer.result).outbox_full == 0b10000);
    CHECK(shard.state.group_queue(kJobs).first == MessageNumber(3));
    Replay page;
    page.filter = "t/#";
    page.ahead = {ShardId(0), ShardId(1)};
    page.fences = {{ShardId(1), Term(2)}};
    shard.add("Replay", page);
    check_golden("level18/run_commands.txt", shard.lines);
}

TEST_CASE("Only a queue that is over half full keeps its policy, and only until one is chosen",
          "[G18]") {
    RecordedShard shard;
    shard.set_rules(kFloorShardRules);
    for (const auto& [group, count] : {std::pair{kJobs, 3}, {"half/t", 2}}) {
        shard.add("DeclareQueue", DeclareQueue{group, kSmallQueue});
        for (int i = 0; i < count; ++i)
            offer(shard, group);
    }
    shard.set_rules(kShardRules);
    shard.add("DeclareQueue", DeclareQueue{kJobs, kSmallQueue});
    for (int i = 0; i < 5; ++i) {
        CHECK(offer(shard, kJobs) == AnswerCode::Applied);
        CHECK(offer(shard, "half/t") == (i < 2 ? AnswerCode::Applied : AnswerCode::LimitExceeded));
    }
    QueueSettings chosen = kSmallQueue;
    chosen.chosen = true;
    shard.add("DeclareQueue", DeclareQueue{kJobs, chosen});
    CHECK(offer(shard, kJobs) == AnswerCode::LimitExceeded);
    CHECK(shard.state.counters().dropped[RefusalReason::QueueFull] == 4);
}

TEST_CASE("A full queue takes what is owed and holds its source, and wills up to a reserve",
          "[G1][R-21]") {
    RecordedShard shard;
    shard.add("SetLimits", SetLimits{{.outbox_entries_max = 3}});
    shard.add("DeclareQueue", DeclareQueue{kJobs, kSmallQueue});
    uint64_t number = 0;
    while (offer(shard, kJobs, from_outbox(++number, OutboxMark::Sourceless)) ==
           AnswerCode::Applied)
        REQUIRE(shard.actions.crowded.empty());
    CHECK(shard.state.group_queue(kJobs).messages == 4 + 3);
    CHECK(shard.state.counters().dropped[DropReason::Refused] == 1);

    CHECK(offer(shard, kJobs, from_outbox(++number)) == AnswerCode::Applied);
    const CrowdedQueue crowded = shard.actions.crowded.at(0);
    CHECK(crowded.topics == TopicHold{.filters = {"t/#"}});
    CHECK(shard.state.is_crowded(crowded));
    shard.add("TakeFromGroup", TakeFromGroup{kJobs, MessageNumber(6)});
    CHECK_FALSE(shard.state.is_crowded(crowded));
}

TEST_CASE("A queue with a message ends only by a command that may discard it", "[G18][R-17]") {
    RecordedShard shard;
    shard.set_rules(kShardRules);
    shard.add("DeclareQueue", DeclareQueue{kJobs, kSmallQueue});
    offer(shard, kJobs);
    shard.add("DeclareQueue", DeclareQueue{kJobs, std::nullopt, true});
    CHECK(shard.actions.answers.at(0).code == AnswerCode::LimitExceeded);
    CHECK(shard.state.group_queue(kJobs).messages == 1);
    shard.add("DeclareQueue", DeclareQueue{kJobs, std::nullopt});
    CHECK(shard.state.counters().dropped[DropReason::Purged] == 1);
}

TEST_CASE("A resent QoS 2 publish that a full session has refused is refused again", "[G10]") {
    RecordedShard shard;
    shard.add("SetLimits", SetLimits{{.queue_messages_max = 1, .queue_full = QueuePolicy::Reject}});
    shard.attach("Attach", "c", {});
    shard.add("Subscribe", Subscribe{SessionId(1), Epoch(1), {{"t", mqtt::QoS::ExactlyOnce}}});
    const auto rejected = [&shard](uint64_t number) {
        OutboxSource source = from_outbox(number);
        source.stream.target = {OutboxTargetKind::Publisher, {}, sample_connection().incarnation};
        shard.add("Enqueue", Enqueue{testing::flat("t", "x", mqtt::QoS::ExactlyOnce), source, {}});
        return std::get<EnqueueResult>(shard.actions.answers.at(0).result).rejected;
    };
    for (int time = 0; time < 2; ++time) {
        CHECK(rejected(1) == 0);
        CHECK(rejected(2) == 1);
    }
}

TEST_CASE("A connector that is over half full keeps dropping until its policy is named", "[G17]") {
    for (const uint32_t queued : {2U, 3U}) {
        RecordedShard shard;
        shard.set_rules(kShardRules);
        uint64_t epoch = 0;
        const auto policy_after = [&](QueuePolicy policy, bool by_default) {
            if (epoch > 0)
                shard.add("Detached",
                          Detached{SessionId(1), Epoch(epoch), DetachHow::Lost, {}, {}});
            ++epoch;
            Attach attach;
            attach.client_id = "$connector/sink/0";
            attach.session_expiry_s = 600;
            attach.connection = sample_connection();
            attach.queue_limits = {
                .messages_max = 4, .bytes_max = 4096, .policy = policy, .by_default = by_default};
            shard.add("Attach", attach);
            return shard.state.queue_status(SessionId(1))->limits.policy;
        };
        policy_after(QueuePolicy::DropOldest, false);
        shard.add("Subscribe", Subscribe{SessionId(1), Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
        for (uint32_t i = 0; i < queued; ++i)
            shard.add("Enqueue", Enqueue{testing::flat("t", "x"), {}, {}});
        const QueuePolicy expected = queued > 2 ? QueuePolicy::DropOldest : QueuePolicy::Reject;
        CHECK(policy_after(QueuePolicy::Reject, true) == expected);
        CHECK(policy_after(QueuePolicy::Reject, true) == expected);
        CHECK(policy_after(QueuePolicy::Reject, false) == QueuePolicy::Reject);
    }
}

}  // namespace
}  // namespace quorate::cluster::formats
