// A group's snapshots: what this replica sends of its state, and how it takes another's.
//
// Received records are written under a generation that no log names. When the last one is there the
// state store is flushed, and then the core's next write names that generation, the snapshot's last
// entry and its configuration, all in one synced batch. Until then a crash leaves the old state and
// the old log; the keys of an unnamed generation are removed at the next start.
#include <algorithm>
#include <utility>

#include "cluster/group/follower_space.h"
#include "cluster/group/group.h"
#include "cluster/group/group_reader.h"
#include "cluster/mutants.h"
#include "cluster/raft/mutants.h"
#include "proto/base/assert.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"
#include "storage/keys.h"

namespace quorate::cluster {
namespace {

void count_bytes(MetricsShard* metrics, DirectionLabel direction, const SharedBytes& bytes) {
    if (metrics != nullptr) metrics->add<Metric::RaftSnapshotBytes>(direction, bytes.size());
}

void count_end(MetricsShard* metrics, ResultLabel result) {
    if (metrics != nullptr) metrics->add<Metric::RaftSnapshots>(result);
}

void log_refusal(const Log* log, GroupId group, std::string_view why) {
    if (log == nullptr) return;
    log->warn({"snapshot_rejected",
               "snapshot failed verification and was discarded; the leader will send another"},
              {{"group", group.value()}, {"why", why}});
}

}  // namespace

void Group::read_chunk(const raft::SnapshotRequest& request) {
    if (health() != GroupHealth::Sound) return;
    auto source = sources_.find(request.transfer);
    if (request.offset == 0) {
        std::optional<raft::SnapshotMeta> point = raft_->snapshot_point();
        if (!point) return;
        sources_.erase(request.transfer);
        source = sources_
                     .emplace(request.transfer,
                              Source{std::move(*point),
                                     std::make_unique<SnapshotReader>(*state_, pause_notifier())})
                     .first;
    }
    if (source == sources_.end() || source->second.reader->offset() != request.offset) return;
    SnapshotReader& reader = *source->second.reader;
    Result<SharedBytes> bytes = reader.next(request.bytes_max);
    if (!bytes && bytes.error().code == ErrorCode::Io &&
        !mutated(raft::Mutant::StateReadErrorIsDamage))
        return raft_->snapshot_unreadable(request);
    if (!bytes) return lose_state(bytes.error());
    count_bytes(context_.metrics, DirectionLabel::Out, *bytes);
    raft_->snapshot_chunk(request, source->second.snapshot, std::move(*bytes), reader.done());
}

void Group::keep_part(const raft::SnapshotPart& part) {
    if (part.offset == 0) {
        last_generation_ = std::max(last_generation_, meta_.generation).next();
        if (mutated(RuleMutant::IngestIntoLivePrefix)) last_generation_ = meta_.generation;
        drop_incoming();
        incoming_.emplace(Incoming{
            part.snapshot, last_generation_,
            std::make_unique<SnapshotWriter>(context_.state,
                                             storage::state_prefix(options_.id, last_generation_),
                                             pause_notifier()),
            context_.clock.now()});
    }
    if (!incoming_) return;
    count_bytes(context_.metrics, DirectionLabel::In, part.data);
    const Status written = incoming_->writer->add(part.data.text());
    if (!written && written.error().code != ErrorCode::Corrupt) {
        fail(GroupHealth::Failed, written.error().message);
        return;
    }
    if (!written || (part.done && !incoming_->writer->complete())) {
        log_refusal(context_.logger, options_.id,
                    written ? "the snapshot is truncated" : written.error().message);
        drop_incoming();
        raft_->abandon_snapshot();
        return;
    }
    if (!part.done) return watch_incoming();
    incoming_->whole = true;
    flush_state([this, generation = incoming_->generation] { stage(generation); });
}

// What was received of this generation is on stable storage.
void Group::stage(Generation generation) {
    if (!takes_part(health()) || !incoming_ || incoming_->generation != generation) return;
    // style-exempt(shared_ptr): see Incoming.
    const auto staged = incoming_->staged = std::make_shared<Staged>();
    staged->view = std::make_unique<storage::StateView>(
        context_.state, storage::state_prefix(options_.id, generation));
    if (context_.flusher != nullptr) staged->state = machine_.stage();
    if (staged->state == nullptr) return restore();
    staged->group = this;
    context_.flusher->offload(
        [staged] {
            if (staged->group != nullptr) staged->state->read(*staged->view);
        },
        [staged] {
            if (Group* group = staged->group) group->restore();
        });
}

void Group::abandon_staged() {
    if (incoming_ && incoming_->staged) std::exchange(incoming_->staged, nullptr)->group = nullptr;
}

void Group::restore() {
    if (!takes_part(health())) return abandon_staged();
    const Generation generation = incoming_->generation;
    const raft::SnapshotMeta snapshot = std::move(incoming_->snapshot);
    const std::chrono::nanoseconds began = incoming_->began;
    auto state = std::move(incoming_->staged->view);
    const auto staged = std::move(incoming_->staged->state);
    incoming_.reset();
    const Result<AppliedRecord> applied = read_applied(*state);
    if (!applied || applied->id != snapshot.last) {
        log_refusal(context_.logger, options_.id,
                    "the applied index of the snapshot does not match its metadata");
        count_end(context_.metrics, ResultLabel::Failed);
        void_generation(generation);
        raft_->abandon_snapshot();
        return;
    }
    const raft::RaftLog& log = raft_->log();
    // Only a stateless replica takes a snapshot that ends before its own commit.
    const LogIndex shared = std::min(log.committed(), snapshot.last.index);
    if (shared >= log.base().index && applied->terms.contradict({shared, *log.term_at(shared)}) &&
        !mutated(RuleMutant::SnapshotHidesConflict)) {
        void_generation(generation);
        return fail(GroupHealth::Diverged,
                    "this replica has committed entry " + std::to_string(log.committed().value()) +
                        ", which the snapshot of its leader does not continue");
    }
    touch();
    const bool keeps_log = raft_->stateless() && log.matches(snapshot.last);
    if (!raft_->restore(snapshot)) {
        count_end(context_.metrics, ResultLabel::Failed);
        void_generation(generation);
        return;
    }
    if (generation != meta_.generation) replaced_.push_back(meta_.generation);
    meta_.generation = generation;
    if (!keeps_log) {
        meta_.base = snapshot.last;
        meta_.base_chain = 0;
        meta_.configuration = raft::encode(snapshot.configuration);
        log_spans_.clear();
        log_bytes_.store(0, std::memory_order_relaxed);
    }
    old_reached_ = std::max(old_reached_, synced_candidate());
    committed_.clear();
    unstored_.clear();
    take_applied(*applied);
    // The machine still refers to the old view while it loads from the new one.
    state_.swap(state);
    if (Status loaded =
            staged ? staged->install(*state_) : machine_.load(*state_, applied_.index, time_);
        !loaded) {
        count_end(context_.metrics, ResultLabel::Failed);
        return lose_state(
            {loaded.error().code, "cannot load the snapshot: " + loaded.error().message});
    }
    become_sound();
    unapplied_.clear();
    count_end(context_.metrics, ResultLabel::Ok);
    if (context_.metrics != nullptr) {
        context_.metrics->observe<Metric::RaftSnapshotTime>(context_.clock.now() - began);
    }
}

void Group::flush_state(std::function<void()> then) {
    if (context_.flusher != nullptr) {
        context_.flusher->flush(std::move(then));
        return;
    }
    if (const Status flushed = context_.state.flush(); flushed) {
        then();
    } else {
        fail(GroupHealth::Failed, flushed.error().message);
    }
}

// With each tick and each chunk. A part of a snapshot would stay until the next start when the log
// has brought this replica as far, or when it has filled the disk: then no group here could write
// what frees space.
void Group::watch_incoming() {
    if (!incoming_ || incoming_->whole) return;
    // An entry counts three times, so this keeps two thirds of the reserve: a compaction needs room
    // to remove the part, and a rebuild needs `meta` to be written.
    const uint64_t spare = context_.disk == nullptr ? 0 : context_.disk->plan().reserve * 2 / 9;
    const bool no_room = disk(spare) == storage::DiskState::Stop;
    const bool needed = raft_->stateless() || applied_.index < incoming_->snapshot.last.index;
    if (!no_room && needed) return;
    if (no_room) snapshot_patience_ = 5 * options_.election_ticks;
    raft_->abandon_snapshot();
    drop_incoming();
    flush_state([] {});  // which gives the space back
    // A large state would leave no room for the next snapshot either. A rebuild removes it first.
    const uint64_t volume = no_room ? context_.disk->plan().volume : 0;
    const bool failed_before = last_generation_ > meta_.generation.next();
    if (volume == 0 || !failed_before || stored_bytes() < volume / 8) return;
    if (health() == GroupHealth::Sound) {
        // A majority has all that this replica holds, or the leader would not have cut its log.
        fail(GroupHealth::Amnesic,
             "the disk has no room for a snapshot beside the outdated state, which is discarded");
    } else if (health() == GroupHealth::Stateless && !reload_) {
        // This log may be part of a majority, so only the damaged state goes.
        void_generation(meta_.generation);
        flush_state([] {});
    }
}

// What has arrived of a snapshot is of no use any more.
void Group::drop_incoming() {
    if (!incoming_) return;
    abandon_staged();
    count_end(context_.metrics, ResultLabel::Failed);
    const Generation generation = incoming_->generation;
    incoming_.reset();
    void_generation(generation);
}

// Its keys are removed; those that a crash brings back are removed at the next start. In this
// process the number is not given again, or only after a flush.
void Group::void_generation(Generation generation) {
    const Status written = context_.state.drop(storage::state_prefix(options_.id, generation));
    if (!written) fail(GroupHealth::Failed, written.error().message);
}

void Group::count_log_bytes(const std::vector<raft::Entry>& entries) {
    constexpr uint64_t kSpanBytes = uint64_t{64} << 10;
    uint64_t bytes = 0;
    for (const raft::Entry& entry : entries) {
        bytes += entry.data.size();
    }
    if (entries.empty()) return;
    if (log_spans_.empty() || log_spans_.back().bytes >= kSpanBytes) {
        log_spans_.push_back(LogSpan{});
    }
    log_spans_.back().last = entries.back().id.index;
    log_spans_.back().bytes += bytes;
    log_bytes_.fetch_add(bytes, std::memory_order_relaxed);
}

// How far the log can be cut without a snapshot for anybody. With a large state that includes a
// follower that has long been silent.
LogIndex Group::needed_by_followers() const {
    LogIndex needed = raft_->cut_limit(false);
    if (stored_bytes() < kLargeStateBytes) return needed;
    const LogIndex base = raft_->log().base().index;
    for (const auto& [replica, follower] : raft_->progress()) {
        // A new leader knows no match yet.
        const bool cut_off = follower.state() == raft::Progress::State::Snapshot ||
                             (follower.match() != LogIndex() && follower.match() < base);
        if (!cut_off) needed = std::min(needed, std::max(follower.match(), base));
    }
    return needed;
}

// Whether followers hold back more than this group's share of the disk. What was written during a
// snapshot must fit, or the follower would need the next one as soon as it has this one.
bool Group::holds_too_much_log(LogIndex synced) const {
    const uint64_t stored = stored_bytes();
    if (log_bytes() > options_.log_bytes_max + (stored < kLargeStateBytes ? 0 : stored / 4))
        return true;
    if (context_.disk == nullptr || context_.disk->plan().volume == 0) return false;
    const LogIndex needed = needed_by_followers();
    uint64_t held = 0;
    for (const LogSpan& span : log_spans_) {
        if (span.last > needed && span.last <= synced) held += span.bytes;
    }
    // A follower on a full disk may have room for a snapshot that is smaller than what it lacks.
    const bool prefers_snapshot = std::ranges::any_of(raft_->progress(), [&](const auto& each) {
        const raft::Progress& follower = each.second;
        // A stopped one takes no entry, however small, so only a snapshot can bring it a purge.
        const bool stalled = follower.state() != raft::Progress::State::Replicate;
        return follower.priority() == kFullDiskPriority && follower.match() < synced &&
               held > stored_bytes() + (stalled ? 0 : context_.disk->plan().margin / 4);
    });
    return prefers_snapshot || held > context_.disk->held_log_max();
}

void Group::cut(LogIndex synced, storage::LogBatch& batch) {
    if (mutated(raft::Mutant::StatelessCuts) ? !takes_part(health())
                                             : health() != GroupHealth::Sound)
        return;
    // The state has just become another one; what was flushed says nothing of it. The same goes for
    // what was read of an earlier state, which is no further than that had come.
    if (!replaced_.empty() || !to_be_void_.empty() || synced <= old_reached_) return;
    const LogIndex limit = std::min(
        synced, holds_too_much_log(synced) ? raft_->cut_limit(true) : needed_by_followers());
    if (limit <= raft_->log().base().index) return;
    // What is flushed may end below the first configuration that a newcomer was given.
    const std::optional<raft::Configuration> configuration = raft_->configuration_at(limit);
    if (!configuration) return;
    const EntryId base{limit, *raft_->log().term_at(limit)};
    meta_.configuration = raft::encode(*configuration);
    batch.cut(options_.id, base, meta_.configuration);
    raft_->cut(base);
    while (!log_spans_.empty() && log_spans_.front().last <= limit) {
        log_bytes_.fetch_sub(log_spans_.front().bytes, std::memory_order_relaxed);
        log_spans_.pop_front();
    }
}

}  // namespace quorate::cluster
