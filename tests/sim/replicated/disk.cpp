#include "tests/sim/replicated/disk.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"
#include "storage/keys.h"

namespace quorate::sim::replicated {
namespace {

constexpr GroupId kShardGroup = cluster::group_of(ShardId(0));

}  // namespace

Disk::Disk(Stage& stage, Checkers& checkers, uint32_t replica)
    : stage_(stage),
      checkers_(checkers),
      replica_(replica),
      log_(store_, stage.plan.mutant,
           [this] { return may_read(read_errors_.log, Count::LogReadsFailed); }),
      faulty_state_(state_,
                    [this] { return may_read(read_errors_.state, Count::StateReadsFailed); }),
      watch_([this] {
          return storage::DiskUse{100, used_};
      }) {}

void Disk::submit(storage::LogRequest request) {
    checkers_.handed_out(replica_, request.batch);
    waiting_.push_back(std::move(request));
    if (early()) waiting_.back().done();
    begin_sync();
}

bool Disk::early() const {
    return stage_.plan.mutant == Mutant::AcknowledgeBeforeWrite ||
           stage_.plan.mutant == Mutant::ApplyBeforeWrite;
}

void Disk::begin_sync() {
    if (syncing_ > 0 || waiting_.empty()) return;
    syncing_ = waiting_.size();
    const Plan& plan = stage_.plan;
    Micros takes = plan.sync_us + stage_.random.below(plan.sync_spread_us);
    if (plan.stalls != 0 && stage_.random.chance(plan.stalls, 10'000)) {
        takes += stage_.random.below(plan.stall_max_us);
        ++stage_.counts[Count::Stalls];
    }
    Event event;
    event.kind = EventKind::Sync;
    event.node = static_cast<uint8_t>(replica_);
    event.life = life_;
    stage_.after(takes, event);
}

void Disk::write(std::size_t count, bool tell) {
    std::vector<storage::LogRequest> taken;
    std::vector<storage::LogBatch> batches;
    for (; count > 0; --count) {
        taken.push_back(std::move(waiting_.front()));
        waiting_.pop_front();
        batches.push_back(std::move(taken.back().batch));
    }
    ASSERT(store_.write(batches, storage::Durability::Synced).ok(), "memory does not fail");
    for (const storage::LogBatch& batch : batches) {
        checkers_.durable(replica_, batch);
    }
    written_ += taken.size();
    if (!tell || early()) return;
    for (storage::LogRequest& request : taken) {
        request.done();
    }
}

void Disk::synced() {
    write(std::exchange(syncing_, 0), true);
    begin_sync();
}

void Disk::crash(bool damage) {
    if (!waiting_.empty() && stage_.random.chance(1, 2)) {
        write(1 + stage_.random.below(waiting_.size()), false);
    }
    stage_.counts[Count::WritesLost] += waiting_.size();
    torn_ = !waiting_.empty() && stage_.plan.seed % 5 == 1;
    waiting_.clear();
    syncing_ = 0;
    // A disk that lies is found out only by what it said of itself before.
    if (damage) write_mark();
    store_.crash(stage_.random);
    state_.crash(stage_.random);
    if (damage) this->damage();
}

void Disk::damage() {
    if (stage_.plan.mutant != Mutant::VoteAfterAmnesia) checkers_.lost(replica_);
    ++stage_.counts[Count::Damages];
    const bool forgets =
        stage_.plan.mutant == Mutant::VoteAfterAmnesia || stage_.plan.mutant == Mutant::AmnesiaOnce;
    if (forgets || stage_.random.chance(1, 2)) {
        store_.forget_writes(1 + stage_.random.below(40));
    } else {
        store_.flip_bit(stage_.random);
    }
}

Status Disk::may_read(bool affected, Count failure) {
    if (!affected || stage_.now >= read_errors_.until) return {};
    if (!stage_.random.chance(1, read_errors_.one_in)) return {};
    ++stage_.counts[failure];
    return Error{ErrorCode::Io, "a read failed"};
}

Generation Disk::named_generation() const {
    const Result<storage::GroupMeta> meta = store_.meta(kShardGroup);
    return meta ? meta->generation : Generation();
}

void Disk::damage_state(Random& random) {
    const std::string named =
        storage::state_prefix(kShardGroup, std::max(named_generation(), Generation(1)));
    // Only a snapshot reads what lies before the first record.
    std::vector<std::string> keys{named};
    for (const auto at = state_.cursor(named, {}); at->valid(); at->next())
        keys.emplace_back(at->key());
    faulty_state_.damage(keys[random.below(keys.size())]);
}

void Disk::wipe_state() {
    ++stage_.counts[Count::StatesWiped];
    ASSERT(faulty_state_.drop(storage::group_prefix(kShardGroup)).ok() && state_.flush().ok(),
           "memory does not fail");
    const Result<storage::GroupMeta> meta = store_.meta(kShardGroup);
    if (meta && meta->base.index > LogIndex(0)) wiped_ = meta->generation;
}

bool Disk::state_sound() const {
    const Generation named = named_generation();
    return wiped_ != named &&
           !faulty_state_.damaged_from(storage::state_prefix(kShardGroup, named));
}

Status Disk::flush() {
    ++stage_.counts[Count::Flushes];
    return stage_.plan.mutant == Mutant::CutBeforeFlush ? Status() : state_.flush();
}

void Disk::write_mark() {
    // The store takes everything written for durable: true when nothing is under way.
    ASSERT(store_.write_durable_mark().ok(), "memory does not fail");
}

}  // namespace quorate::sim::replicated
