// What feature level 17 adds to the commands and records of `meta` and of shards.
#include "broker/admin/apply/ownership.h"
#include "broker/connector/runtime/record.h"
#include "broker/security/record_fingerprint.h"
#include "cluster/meta/meta_anew.h"
#include "cluster/mutants.h"
#include "cluster/worker/leader/queue_reconciler.h"
#include "proto/mqtt/envelope.h"
#include "tests/unit/formats/recorded_shard.h"
#include "tests/unit/meta/meta_harness.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The commands and records of a repair keep their bytes", "[formats]") {
    const GroupId shard = group_of(ShardId(0));
    const GrantRepair grant{NodeId(2), {{shard, 1}}, make_incarnation(NodeId(2), 1), {}};
    std::string granted;
    encode_meta_command(granted, 1001, grant);
    std::string ended;
    encode_meta_command(ended, 1002, EndRepair{NodeId(2), {shard}});
    check_golden("level17/repair_commands.txt", {{"GrantRepair", granted}, {"EndRepair", ended}});

    cluster::test::Meta meta;
    meta.ask(cluster::test::form_of({"n1", "n2", "n3"}, 3, 1));
    for (uint32_t node = 1; node <= 3; ++node)
        meta.ask(StartNode{NodeId(node), "n" + std::to_string(node), 17});
    REQUIRE(meta.code(grant) == MetaCode::Applied);
    check_golden("level17/repair_records.txt", dump_records(meta.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level17/repair_records.txt"));
    MetaState loaded;
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.group(shard)->repairs_on(NodeId(2)));
    CHECK(loaded.cluster().restarting == grant.restarts);
    CHECK(loaded.digest() == meta.state.digest());

    // A restored cluster repairs nothing.
    storage::StateBatch batch;
    write_anew(loaded, 78, "restored", batch);
    REQUIRE((stored.write(batch).ok() && loaded.load(stored).ok()));
    CHECK(loaded.group(shard)->repairing.empty());
    CHECK(loaded.cluster().restarting == Incarnation());
}

TEST_CASE("Stages, writers and pruned connectors keep their bytes", "[formats]") {
    const std::string user = "$6$c2FsdHNhbHRzYWx0$" + std::string(86, 'A') + "==:acme";
    const uint64_t fingerprint = broker::fingerprint_of(RecordKind::User, user);
    const std::string writer = broker::judge_overwrite("", {"acme", false, 0, fingerprint}).writer;
    broker::connector::Record pruned;
    pruned.pruned_at_ms = 1000;
    pruned.discards = true;
    const std::string record = encode_record(pruned);
    const std::vector<RecordChange> changes{{RecordKind::User, "u", writer, false, user},
                                            {RecordKind::Rules, "r", "", true},
                                            {RecordKind::Connector, "c", "", false, record}};
    cluster::test::Meta meta;
    meta.ask(cluster::test::form_of({"n1"}, 1, 1));
    meta.ask(StartNode{NodeId(1), "n1", 17});
    GoldenLines commands;
    for (const MetaCommandBody& body : std::vector<MetaCommandBody>{
             StageChanges{5, 0, 0, 999, changes}, SwitchStage{5, 1}, StageChanges{6, 5, 0, 999, {}},
             DropStage{6, 1}, StageChanges{7, 5, 0, 999, changes}}) {
        REQUIRE(meta.code(body) == MetaCode::Applied);
        commands.push_back({"step" + std::to_string(commands.size()), ""});
        encode_meta_command(commands.back().bytes, 1001, body);
    }
    check_golden("level17/stage_commands.txt", commands);
    check_golden("level17/stage_records.txt", dump_records(meta.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level17/stage_records.txt"));
    MetaState loaded;
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == meta.state.digest());
    CHECK(broker::read_writer(loaded.staging()->writer_of(RecordKind::User, "u")).owner == "acme");
    CHECK(broker::connector::decode_record(loaded.connectors()->at("c")) == pruned);
}

TEST_CASE("A held will keeps its bytes", "[formats]") {
    testing::Harness shard(with_initial_limits({}));
    const std::string will = testing::flat("will", "gone");
    Attach attach;
    attach.client_id = "c";
    attach.will = WillRequest{will, 0};
    attach.connection = {make_incarnation(NodeId(1), 1), LoopId(0), 1, 1};
    shard.apply(shard.header(), attach);
    const auto session = std::get<AttachResult>(shard.actions.answers.at(0).result);
    Detached detached{session.session, session.epoch, DetachHow::Lost, {}, {}};
    detached.hold_will_s = 30;
    std::string command;
    encode_command(command, shard.header(), detached);
    shard.apply_bytes(command, true);
    check_golden("level17/held_will_command.txt", {{"Detached", command}});
    check_golden("level17/held_will_records.txt", dump_records(shard.store()));
    shard.restart();
    CHECK(shard.state().counts().wills_pending == 1);
}

TEST_CASE("A page ahead of its turn keeps its bytes, and is taken once", "[formats]") {
    const ShardLayout layout{4, 0};
    testing::Harness shard(with_initial_limits({}), layout.shards);
    Attach attach;
    attach.client_id = "c";
    attach.session_expiry_s = 60;
    attach.connection = {make_incarnation(NodeId(1), 1), LoopId(0), 1, 1};
    shard.apply(shard.header(), attach);
    const auto session = std::get<AttachResult>(shard.actions.answers.at(0).result);
    SubscriptionRequest all{"#", mqtt::QoS::AtLeastOnce};
    all.replay = true;
    shard.apply(shard.header(), Subscribe{session.session, session.epoch, {all}});
    const ReplayId id =
        std::get<SubscribeResult>(shard.actions.answers.at(0).result).filters[0].replay;
    std::string topic = "t";
    while (shard_of_topic(topic, layout) == ShardId())
        topic += 't';
    const std::string message = testing::flat(topic, "x", mqtt::QoS::AtLeastOnce, true);
    Replay page{session.session, "#", id, {}, {message}, {}, {shard_of_topic(topic, layout)}};
    std::string command;
    encode_command(command, shard.header(), page);
    shard.apply_bytes(command, true);
    check_golden("level17/replay_ahead_command.txt", {{"Replay", command}});
    check_golden("level17/replay_ahead_records.txt", dump_records(shard.store()));

    // Another connection reads it ahead again, and then in its turn.
    shard.restart();
    shard.apply(shard.header(), page);
    page.ahead.clear();
    shard.apply(shard.header(), page);
    CHECK_FALSE(std::get<ReplayResult>(shard.actions.answers.at(0).result).left);
    CHECK(shard.state().session("c")->queued == 1);
}

TEST_CASE("Queues, commands and delayed messages keep their bytes", "[formats]") {
    RecordedShard shard;
    QueueRecord queue{"g", "t/#", {{5, 4096, QueuePolicy::Reject}, 60, 3}, true};
    check_golden("level17/queue_record.txt", {{"queue", queue.text()}});
    CHECK(QueueRecord::parse(queue.key(), golden_bytes("level17/queue_record.txt", "queue")) ==
          queue);
    const std::string message = testing::flat("t/a", "x");
    const std::string receipt = testing::flat("r", "{", mqtt::QoS::ExactlyOnce);
    shard.add("DeclareQueue", DeclareQueue{"g/t/#", queue.settings});
    shard.add("EnqueueGroup", EnqueueGroup{"g/t/#", message, {}});
    shard.add("TakeFromGroup", TakeFromGroup{"g/t/#", MessageNumber(1), "h/t"});
    shard.attach("Attach", "c", {});
    for (const char* name : {"SendCommand", "SendCommand2"})
        shard.add(name, SendToDevice{"c", false, message, {receipt, 9, sample_connection()}});
    shard.add("Ack", Ack{SessionId(1), Epoch(1), {{MessageNumber(1), AckKind::Puback}}});
    shard.add("Delay", Delay{message, 60, {"acme"}, 999, PacketId(1), SessionId(1), Epoch(1)});
    shard.add("ReleaseDelayed", ReleaseDelayed{1});
    shard.add("CancelDelayed", CancelDelayed{{{ClusterTime(1), BodyId(2)}}});
    shard.add("OutboxReturn", OutboxReturn{{OutboxTargetKind::Node, {}, Incarnation(1)},
                                           {OutboxNumber(1)},
                                           ReturnCause::Unacknowledged});
    Detached detached{SessionId(1), Epoch(1), DetachHow::Lost, {}, {}};
    detached.recalls = {"$share/g/t/#"};
    shard.add("Detached", detached);
    check_golden("level17/waiting_commands.txt", shard.lines);
    check_golden("level17/waiting_records.txt", dump_records(shard.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level17/waiting_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.group_queue("g/t/#").messages == 1);
    CHECK(loaded.counts().device_commands_open == 1);
    CHECK(loaded.counts().delayed == 1);
}

TEST_CASE("A queue without a definition is deleted, unless another cluster has declared it",
          "[G18][R-17]") {
    RecordedShard shard;
    shard.add("DeclareQueue", DeclareQueue{"g/t", QueueSettings{.limits = {1, 1}, .cluster = 7}});
    const auto logger = Logger::open({.level = LogLevel::Error});
    const Log log(*logger.value(), "test");
    const auto deletions = [&](uint64_t cluster) {
        QueueReconciler reconciler({ShardId(0), {1, 0}}, log);
        uint32_t count = 0;
        reconciler.follow({std::make_shared<const QueueTable>(), cluster}, shard.state,
                          [&count](const DeclareQueue& each) { count += each.settings ? 0U : 1U; });
        return count;
    };
    CHECK(deletions(7) == 1);
    CHECK(deletions(8) == 0);
    if (!kWithMutants) return;
    rule_mutant = RuleMutant::RestoredQueueDeleted;
    CHECK(deletions(8) == 1);
    rule_mutant = RuleMutant::None;
}

}  // namespace
}  // namespace quorate::cluster::formats
