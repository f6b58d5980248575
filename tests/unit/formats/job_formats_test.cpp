// What feature level 18 adds for the jobs of declared queues.
#include "cluster/exchange/parcel_codec.h"
#include "cluster/meta/queue_table.h"
#include "cluster/sessions/denials.h"
#include "cluster/sessions/outbox.h"
#include "proto/mqtt/properties.h"
#include "tests/unit/formats/recorded_shard.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::formats {
namespace {

constexpr std::string_view kWorkQueue = "g/t/#";
constexpr JobId kSampleJobId{0x0199'0000'0000, ShardId(2), Term(3), 4};

JobFailure failure_of(JobFailure::Cause cause) {
    return {cause, SharedBytes(as_bytes("w1")), SharedBytes(as_bytes("0x80 no database"))};
}

mqtt::MessageView view_of_job(const std::string& flat) {
    return mqtt::decode_message(flat).value();
}

// A job as its queue gets it after so many failures.
std::string job_after(uint32_t failures, JobFailure::Cause cause = JobFailure::Cause::Refused) {
    std::string job = new_job(view_of_job(testing::flat("t/a", "x")), kSampleJobId);
    for (; failures > 0; --failures) {
        job = failed_job(view_of_job(job), failure_of(cause), {}, 1'800'000'000'007);
        job = returned_job(view_of_job(job), {}, 0);
    }
    return job;
}

void return_failed_job(RecordedShard& shard, uint64_t number, uint32_t failures) {
    const OutboxSource source{{ShardId(0), Generation(1), {OutboxTargetKind::Group, {}, {}}},
                              OutboxNumber(number),
                              {},
                              {},
                              OutboxMark::Failed};
    shard.add("Failed", EnqueueGroup{kWorkQueue, job_after(failures), source});
}

TEST_CASE("A job keeps its ID, counts its attempts and names its last failure", "[G18]") {
    const std::string flat = job_after(2);
    const mqtt::MessageView job = view_of_job(flat);
    CHECK(job_property(job, kJobIdProperty) == "01990000000000020003000004");
    CHECK(job_queued_at_ms(job) == kSampleJobId.wall_ms);
    CHECK(job_property(job, kJobAttemptProperty) == "3");
    CHECK(job_property(job, kJobFailureProperty) == "refused: 0x80 no database");
    CHECK(job_property(job, kJobFailedAtProperty) == "2027-01-15T08:00:00.007Z");
    CHECK(job_property(job, kJobWorkerProperty) == "w1");
    CHECK_FALSE(Denials::is_suspect(job));
    // A worker that passes its properties on to another queue makes a new job.
    CHECK(new_job(job, kSampleJobId) == job_after(0));

    const std::string suspect = job_after(3, JobFailure::Cause::Suspected);
    CHECK(Denials::is_suspect(view_of_job(suspect)));
    CHECK(job_property(view_of_job(suspect), kJobAttemptProperty) == "1");
    CHECK(Denials(view_of_job(job_after(1, JobFailure::Cause::TimedOut))).only_avoids());
}

TEST_CASE("A retry waits for a delay that doubles, and holds up no other job", "[G18][R-17]") {
    RecordedShard shard;
    shard.set_rules(kShardRules);
    shard.add("DeclareQueue",
              DeclareQueue{kWorkQueue, QueueSettings{.limits = {9, 4096},
                                                     .jobs = {.retry_delay_max_ms = 3'000}}});
    for (const uint32_t failures : {3U, 2U, 1U})
        return_failed_job(shard, failures, failures);
    shard.add("EnqueueGroup", EnqueueGroup{kWorkQueue, job_after(0), {}});
    CHECK(shard.state.group_queue(kWorkQueue).last == MessageNumber(1));
    for (const uint64_t left : {3U, 2U, 1U}) {
        const ClusterTime due(1000 + (4 - left) * 1000 + 1);
        CHECK(shard.state.next_deadline() == due);
        shard.now = ClusterTime(due.value() - 1);
        shard.add("Tick", Tick{});
        CHECK(shard.state.group_queue(kWorkQueue).retrying == left);
        shard.now = due;
        shard.add("Tick", Tick{});
    }
    CHECK(shard.state.group_queue(kWorkQueue).last == MessageNumber(4));

    return_failed_job(shard, 4, 1);
    shard.add("TakeFromGroup", TakeFromGroup{kWorkQueue, MessageNumber(5)});
    CHECK(shard.state.counters().dropped[DropReason::Purged] == 5);
    CHECK_FALSE(shard.state.next_deadline());
}

TEST_CASE("Failed jobs, retries and their settings keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(kShardRules);
    QueueRecord record{"g", "t/#"};
    record.settings.jobs = {2'000, 60'000, 0, 5, false};
    CHECK(record.text() == "4 1000000 1073741824 3 0 0 0 0 0 2000 60000 0 5 0 t/#");
    CHECK(QueueRecord::parse(record.key(), record.text()) == record);
    shard.add("DeclareQueue", DeclareQueue{kWorkQueue, record.settings});
    return_failed_job(shard, 1, 1);
    return_failed_job(shard, 2, 1);
    shard.attach("Attach", "c", {});
    shard.add("Subscribe",
              Subscribe{SessionId(1), Epoch(1), {{"$share/g/t/#", mqtt::QoS::AtLeastOnce}}});
    for (int job = 0; job < 2; ++job)
        shard.add("Enqueue",
                  Enqueue{job_after(0), {}, Restriction{{SessionId(1)}, "$share/g/t/#"}});
    const JobFailure failure = failure_of(JobFailure::Cause::Refused);
    shard.add("Ack", Ack{SessionId(1), Epoch(1), {}, {{MessageNumber(1), failure}}});
    Detached leaves{SessionId(1), Epoch(1), DetachHow::Lost, {}, MessageNumber(2)};
    leaves.recalls = {"$share/g/t/#"};
    leaves.spares = true;
    shard.add("Detached", leaves);
    shard.add("OutboxReturn",
              OutboxReturn{{OutboxTargetKind::Node, {}, {}}, {}, ReturnCause::Unsent, failure});
    shard.add("TakeFromGroup", TakeFromGroup{kWorkQueue, {}, {}, {MessageNumber(9)}});
    WorkerParcel parcel;
    parcel.wants.emplace_back().load = WorkerLoad{40, 2, true};
    parcel.shared_acks.push_back({ShardId(1), 2, SharedAck::Kind::Failed, {}, Term(3), failure});
    encode_parcel(shard.lines.emplace_back("parcel").bytes, parcel);
    check_golden("level18/job_commands.txt", shard.lines);
    check_golden("level18/job_records.txt", dump_records(shard.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level18/job_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.group_queue(kWorkQueue).retrying == 2);
    CHECK(loaded.group_queue(kWorkQueue).declared->jobs == record.settings.jobs);
    std::vector<std::pair<bool, bool>> charged;
    loaded.outbox().for_each([&charged](const OutboxEntry& each) {
        charged.emplace_back(each.failure.counts(), each.attempted);
    });
    CHECK(charged == std::vector<std::pair<bool, bool>>{{true, false}, {false, false}});
}

}  // namespace
}  // namespace quorate::cluster::formats
