// How a group begins: what the disk says, whether that is everything it promised, and where the
// replay starts.
#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/group/group.h"
#include "cluster/group/group_reader.h"
#include "cluster/mutants.h"
#include "storage/keys.h"

namespace quorate::cluster {
namespace {

// The record that ties the state to the log: how far it is applied.
std::string applied_key() {
    std::string key;
    storage::append_key_u8(key, storage::kGroupFamily);
    key.push_back('A');
    return key;
}

std::string number(LogIndex index) {
    return std::to_string(index.value());
}

// The configuration at the log's base, and those that the log has changed it to since.
Status read_configurations(const storage::GroupLog& log, raft::LogStart& start) {
    static_assert(static_cast<uint8_t>(raft::EntryKind::Configuration) == storage::kNotedKind);
    const Error damaged{ErrorCode::Corrupt, "a stored Raft configuration is corrupt"};
    std::optional<raft::Configuration> at_base = raft::decode_configuration(log.meta.configuration);
    if (!at_base || log.meta.replica.value() == 0) return damaged;
    start.configuration = std::move(*at_base);
    for (const storage::NotedEntry& entry : log.noted) {
        std::optional<raft::Configuration> changed = raft::decode_configuration(entry.data);
        if (!changed) return damaged;
        start.configurations.push_back({entry.id.index, std::move(*changed)});
    }
    return {};
}

// In ascending order. A start leaves those that the log does not name while a replica is unsound.
std::vector<Generation> stored_generations(const storage::StateStore& state, GroupId group) {
    std::vector<Generation> found;
    const std::string prefix = storage::group_prefix(group);
    for (const auto at = state.cursor(prefix, storage::prefix_end(prefix)); at->valid();) {
        found.emplace_back(storage::KeyReader(at->key().substr(prefix.size())).u32());
        const std::string next = storage::prefix_end(storage::state_prefix(group, found.back()));
        if (next.empty()) break;
        at->seek(next);
    }
    return found;
}

}  // namespace

Result<std::unique_ptr<Group>> Group::open(const GroupOptions& options, const GroupContext& context,
                                           StateMachine& machine) {
    const raft::Configuration lone{{options.self}};
    if (context.messages == nullptr && options.configuration != lone) {
        return Error{ErrorCode::InvalidArgument,
                     "a Raft group with several replicas requires cluster links"};
    }
    if (!raft::valid(options.configuration)) {
        return Error{ErrorCode::InvalidArgument, "invalid Raft configuration"};
    }
    auto group = std::make_unique<Group>(options, context, machine);
    const Status recovered = group->recover();
    if (!recovered) {
        if (recovered.error().code == ErrorCode::Io) return recovered.error();
        group->fail(GroupHealth::Failed, recovered.error().message);
    }
    return group;
}

Group::Group(const GroupOptions& options, const GroupContext& context, StateMachine& machine)
    : options_(options), context_(context), machine_(machine), priority_(options.priority) {}

Group::~Group() {
    abandon_staged();
}

Status Group::recover() {
    Result<storage::GroupLog> log = context_.log.load(options_.id);
    if (!log) {
        if (const auto meta = context_.log.meta(options_.id)) meta_ = *meta;
        return log.error();
    }
    if (!log->amnesia.empty() && !mutated(RuleMutant::KeepReplicaId)) {
        meta_ = log->meta;
        fail(GroupHealth::Amnesic, log->amnesia);
        return {};
    }
    if (!log->exists) {
        log->meta.generation = Generation(1);
        log->meta.replica = options_.self;
        log->meta.configuration = raft::encode(options_.configuration);
        meta_unwritten_ = true;
    }
    return recover_from(*log);
}

Status Group::recover_from(const storage::GroupLog& log) {
    meta_ = log.meta;
    raft::LogStart start{log.meta.base,
                         log.last,
                         log.term_starts,
                         std::max(log.hard_state.commit, log.marked_commit),
                         {},
                         {},
                         {}};
    start.torn = log.exists && context_.log_torn;
    if (Status read = read_configurations(log, start); !read) return read;
    state_ = std::make_unique<storage::StateView>(
        context_.state, storage::state_prefix(options_.id, meta_.generation));
    Status state_found;
    if (const Result<AppliedRecord> applied = find_state(log.meta.base)) {
        take_applied(*applied);
    } else {
        state_found = applied.error();
    }
    if (applied_.index > log.last.index) {
        fail(GroupHealth::Amnesic, "the state is at entry " + number(applied_.index) +
                                       " but the log ends at " + number(log.last.index));
        return {};
    }
    start.stateless = !state_found;
    start.applied = std::max(applied_.index, log.meta.base.index);
    const raft::HardState hard_state{log.hard_state.term, log.hard_state.voted_for,
                                     log.hard_state.commit};
    if (Status started = start_raft(hard_state, start); !started) return started;
    if (state_found) state_found = machine_.load(*state_, applied_.index, time_);
    if (!state_found) {
        if (state_found.error().code == ErrorCode::Io || !allows_stateless()) {
            raft_.reset();
            return state_found;
        }
        lose_state(state_found.error());
    }
    if (log.bytes > 0) log_spans_.push_back(LogSpan{log.last.index, log.bytes});
    log_bytes_.store(log.bytes, std::memory_order_relaxed);
    state_written_.store(applied_.index.value(), std::memory_order_release);
    // Nobody else could win: waiting for a timeout would only delay the start.
    const raft::Configuration lone{{meta_.replica}};
    if (raft_->configuration().voters == lone.voters && !raft_->configuration().joint()) {
        raft_->campaign();
    }
    return {};
}

Result<Group::AppliedRecord> Group::find_state(EntryId base) const {
    Result<AppliedRecord> applied = read_applied(*state_);
    if (!applied || applied->id.index >= base.index) return applied;
    return Error{ErrorCode::Corrupt, "the state ends at entry " + number(applied->id.index) +
                                         " but the log begins after " + number(base.index)};
}

// The stored state stays as it is until a snapshot has replaced it, or needs its room.
void Group::lose_state(const Error& cause) {
    if (!allows_stateless()) return fail(GroupHealth::Failed, cause.message);
    fail(GroupHealth::Stateless, cause.message);
    raft_->lose_state();
    if (cause.code == ErrorCode::Io) reload_.emplace().failed();
    touch();
}

// The other replicas may lose their states before one of them has sent a snapshot, or all of one.
void Group::load_again() {
    reload_->tick();
    if (reload_->waiting()) return;
    const Result<AppliedRecord> applied = find_state(raft_->log().base());
    const Status loaded =
        applied ? machine_.load(*state_, applied->id.index, applied->time) : applied.error();
    if (!loaded && loaded.error().code == ErrorCode::Io) return reload_->failed();
    if (!loaded) return lose_state(loaded.error());
    take_applied(*applied);
    raft_->regain_state(applied_.index);
    become_sound();
}

void Group::become_sound() {
    reload_.reset();
    state_written_.store(applied_.index.value(), std::memory_order_release);
    failure_.clear();
    health_.store(GroupHealth::Sound, std::memory_order_release);
    touch();
}

// The core, from where log and state are.
Status Group::start_raft(const raft::HardState& hard_state, const raft::LogStart& start) {
    reader_ = std::make_unique<Reader>(context_.log, options_.id);
    raft::RaftOptions raft_options;
    raft_options.self = meta_.replica;
    raft_options.election_ticks = options_.election_ticks;
    raft_options.heartbeat_ticks = options_.heartbeat_ticks;
    raft_options.priority = priority_;
    raft_options.hand_over_rounds = options_.hand_over_rounds;
    const Heartbeats* others = context_.heartbeats;
    const bool watched = others != nullptr && others->node_of(meta_.replica) != NodeId();
    raft_options.quiesce_rounds = watched ? options_.quiesce_rounds : 0;
    raft_options.tell_commits = options_.tell_commits;
    raft_options.narrow_rounds = options_.narrow_rounds;
    raft_options.cold_start_ticks = options_.cold_start_ticks;
    raft_options.log_memory_bytes = options_.log_memory_bytes;
    raft_options.snapshot = options_.snapshot;
    raft_options.seed = options_.seed;
    auto node =
        std::make_unique<raft::RaftNode>(std::move(raft_options), hard_state, start, *reader_);
    if (!start.stateless && node->log().term_at(applied_.index) != applied_.term) {
        return Error{
            ErrorCode::Corrupt,
            "the state does not match the Raft log: the terms of the applied entry differ"};
    }
    raft_ = std::move(node);
    return {};
}

// R6: a replica that may have forgotten a promise must not speak under its old name. The state it
// begins with is empty, on stable storage, before the first message could make it promise anything.
Status Group::rejoin(ReplicaId self, const raft::Configuration& configuration,
                     std::function<void()> done) {
    if (beginning_anew_)
        return Error{ErrorCode::Unavailable, "the replica is already being rebuilt"};
    if (health() != GroupHealth::Amnesic && health() != GroupHealth::Failed) {
        return Error{ErrorCode::InvalidArgument, "the replica does not need to be rebuilt"};
    }
    if (self.value() == 0 || self == meta_.replica || !raft::valid(configuration) ||
        configuration.contains(self) || context_.messages == nullptr) {
        return Error{ErrorCode::InvalidArgument,
                     "invalid replica ID or Raft configuration for a rebuild"};
    }
    abandon_staged();
    const Generation before = meta_.generation;
    for (const Generation stored : stored_generations(context_.state, options_.id)) {
        last_generation_ = std::max(last_generation_, stored);
        if (stored != before) replaced_.push_back(stored);
    }
    last_generation_ = std::max(last_generation_, before).next();
    meta_ = storage::GroupMeta{};
    meta_.generation = last_generation_;
    meta_.replica = self;
    meta_.configuration = raft::encode(configuration);
    void_generation(meta_.generation);
    beginning_anew_ = true;
    flush_state([this, before, done = std::move(done)] {
        beginning_anew_ = false;
        begin_anew(before);
        if (done) done();
    });
    return {};
}

void Group::begin_anew(Generation before) {
    if (health() == GroupHealth::Removed) return;
    meta_unwritten_ = true;
    disk_full_ = false;  // as the new core believes; the next tick looks
    // What is under way belongs to the old name: its completion means nothing any more.
    for (Waiting& write : waiting_) {
        write = Waiting{};
    }
    old_reached_ = std::max(old_reached_, synced_candidate());
    take_applied(AppliedRecord{});
    raft_.reset();
    state_ = std::make_unique<storage::StateView>(
        context_.state, storage::state_prefix(options_.id, meta_.generation));
    raft::LogStart start;
    start.configuration = raft::decode_configuration(meta_.configuration).value();
    Status started = start_raft(raft::HardState{}, start);
    if (started) started = machine_.load(*state_, applied_.index, time_);
    if (!started) {
        fail(GroupHealth::Failed, started.error().message);
        return;
    }
    // What the old name had goes when the first write has named its successor.
    for (const auto& [number, generation] : std::exchange(to_be_void_, {})) {
        replaced_.push_back(generation);
    }
    if (before.value() != 0) replaced_.push_back(before);
    log_spans_.clear();
    log_bytes_.store(0, std::memory_order_relaxed);
    become_sound();
}

Result<EntryId> last_entry_of(const storage::StateStore& state) {
    std::string value;
    const Result<bool> found = state.get(applied_key(), value);
    if (!found) return found.error();
    if (!*found) return EntryId();
    RecordReader reader(value);
    EntryId last;
    last.index = reader.id<LogIndex>();
    last.term = reader.id<Term>();
    if (!reader.failed()) return last;
    return Error{ErrorCode::Corrupt, "the record of the applied index is corrupt"};
}

// Without a digest: it begins at 0, and other replicas begin with a snapshot of this state.
void write_last_entry(storage::StateBatch& batch, EntryId last, ClusterTime time) {
    batch.put_with(applied_key(), [&](RecordWriter& writer) {
        writer.id(last.index);
        writer.id(last.term);
        writer.id(time);
    });
}

Result<Group::AppliedRecord> Group::read_applied(const storage::StateStore& state) {
    std::string value;
    const Result<bool> found = state.get(applied_key(), value);
    if (!found) return found.error();
    AppliedRecord record;
    if (!*found) return record;
    RecordReader reader(value);
    record.id.index = reader.id<LogIndex>();
    record.id.term = reader.id<Term>();
    record.time = reader.id<ClusterTime>();
    // A state of before states were hashed: it has one replica, and begins at 0.
    if (!reader.rest().empty()) {
        record.digest = reader.u64();
        record.checkpoint.index = reader.id<LogIndex>();
        record.checkpoint.digest = reader.u64();
    }
    if (!reader.finished()) {
        return Error{ErrorCode::Corrupt, "the record of the applied index is corrupt"};
    }
    Result<TermStarts> terms = TermStarts::read(state);
    if (!terms) return terms.error();
    record.terms = std::move(*terms);
    return record;
}

void Group::write_applied(storage::StateBatch& batch) const {
    batch.put_with(applied_key(), [this](RecordWriter& writer) {
        writer.id(applied_.index);
        writer.id(applied_.term);
        writer.id(time_);
        writer.u64(digest_);
        writer.id(checkpoint_.index);
        writer.u64(checkpoint_.digest);
    });
}

void Group::take_applied(const AppliedRecord& record) {
    applied_ = record.id;
    terms_ = record.terms;
    time_ = record.time;
    time_seen_ = context_.clock.now();
    digest_ = record.digest;
    checkpoint_ = record.checkpoint;
}

}  // namespace quorate::cluster
