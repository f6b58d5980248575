#include "cluster/group/group.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "cluster/group/append_scheduler.h"
#include "cluster/group/follower_space.h"
#include "cluster/group/grace_period.h"
#include "cluster/group/group_post.h"
#include "cluster/group/group_reader.h"
#include "cluster/group/group_runner.h"
#include "cluster/mutants.h"
#include "cluster/raft/mutants.h"
#include "proto/base/assert.h"
#include "proto/base/metrics.h"

namespace quorate::cluster {

Status Group::refuse(ErrorCode code, const char* why) {
    if (counters_ != nullptr) ++counters_->proposals_failed;
    return Error{code, why};
}

Status Group::propose(std::string_view command, Growth growth) {
    if (health() != GroupHealth::Sound) {
        return refuse(ErrorCode::Unavailable, "the replica is out of service");
    }
    if (!leading_) return refuse(ErrorCode::NotLeader, "the replica is not the leader");
    if (raft_->transferring()) {
        return refuse(ErrorCode::Unavailable, "a leadership transfer is in progress");
    }
    // In the log it would be sent for ever, and nothing behind it would be committed.
    if (context_.messages != nullptr && command.size() > GroupPost::kLargestEntry) {
        if (command.size() > GroupPost::kLargestFragmented)
            return refuse(ErrorCode::InvalidArgument, "the command is too large to replicate");
        context_.messages->expect_pause(command.size());
    }
    const bool over = in_flight_bytes_ + command.size() > options_.in_flight_bytes_max ||
                      in_flight_commands_ >= options_.in_flight_commands_max;
    // A single command larger than the limit must pass at some time: when it is alone.
    if (over && in_flight_commands_ > 0) {
        return refuse(ErrorCode::LimitExceeded, "too many Raft proposals are pending");
    }
    const storage::DiskState disk = this->disk(command.size());
    if (disk == storage::DiskState::Stop ||
        (disk == storage::DiskState::Full && growth == Growth::Grows)) {
        leave_full_disk();
        return refuse(ErrorCode::LimitExceeded, "the disk is full");
    }
    const auto is_full = [](const auto& each) {
        return each.second.priority() == kFullDiskPriority;
    };
    if (growth == Growth::Grows && std::ranges::any_of(raft_->progress(), is_full) &&
        majority_lacks_space(*this)) {
        return refuse(ErrorCode::LimitExceeded, "the disks of too many followers are full");
    }
    if (!pending_.empty() && pending_.bytes() + command.size() > options_.entry_bytes) {
        sealed_.push_back(std::exchange(pending_, CommandBatch()));
    }
    pending_.add(command);
    deferred_until_.reset();
    in_flight_bytes_ += command.size();
    unapplied_.add(command.size());
    ++in_flight_commands_;
    if (counters_ != nullptr) ++counters_->proposals_pending;
    touch();
    return {};
}

Status Group::propose_deferred(std::string_view command, std::chrono::nanoseconds max_delay) {
    const bool urgent = has_pending();
    const std::chrono::nanoseconds until = context_.clock.now() + max_delay;
    const std::chrono::nanoseconds earliest = std::min(until, deferred_until_.value_or(until));
    if (Status proposed = propose(command); !proposed.ok()) return proposed;
    if (!urgent && sealed_.empty()) deferred_until_ = earliest;
    return {};
}

void Group::end_deferral() {
    if (std::exchange(deferred_until_, std::nullopt)) touch();
}

Term Group::term() const {
    return raft_ ? raft_->term() : Term(0);
}

ReplicaId Group::leader() const {
    return raft_ ? raft_->leader() : ReplicaId(0);
}

ClusterTime Group::time() const {
    if (!leading_) return time_;
    const auto led =
        std::chrono::duration_cast<std::chrono::milliseconds>(context_.clock.now() - lead_since_);
    const ClusterTime now(lead_base_.value() +
                          static_cast<uint64_t>(std::max<int64_t>(led.count(), 0)));
    return std::max(now, lead_stamp_);
}

void Group::step(const raft::Message& message) {
    if (!takes_part(health()) || refuse_append(message)) return;
    if (const auto* state = std::get_if<StateDigest>(&message.body)) {
        return hear_state(message, *state);
    }
    const auto* vote = std::get_if<raft::RequestVoteReply>(&message.body);
    if (vote != nullptr && vote->clock) hear_clock(message, *vote->clock);
    const auto* reply = std::get_if<raft::AppendEntriesReply>(&message.body);
    if (reply != nullptr && schedules_appends())
        context_.appends->answered(options_.id, message.from, *reply, context_.clock.now());
    const LogIndex last = last_index();
    raft_->step(message);
    claim_appended(message, last);
    touch();
}

void Group::claim_appended(const raft::Message& message, LogIndex last_before) {
    if (context_.disk == nullptr) return;
    if (const auto* chunk = std::get_if<raft::InstallSnapshot>(&message.body))
        return context_.disk->wrote(chunk->data.size());
    const auto* append = std::get_if<raft::AppendEntries>(&message.body);
    if (append == nullptr || last_index() <= last_before) return;
    for (const raft::Entry& entry : append->entries) {
        if (entry.id.index <= last_before) continue;
        if (raft_->stateless()) {
            context_.disk->wrote(entry.data.size());
        } else {
            unapplied_.add(entry.data.size());
        }
    }
}

void Group::campaign() {
    if (!takes_part(health())) return;
    raft_->campaign();
    touch();
}

void Group::touch() {
    if (touched_ || touched_list_ == nullptr) return;
    touched_ = true;
    touched_list_->push_back(this);
}

bool Group::in_grace_period() const {
    if (context_.messages == nullptr) return false;
    const std::chrono::nanoseconds until = context_.messages->grace_until();
    return until.count() != 0 && context_.clock.now() < until;
}

std::function<void(std::size_t)> Group::pause_notifier() const {
    return [sink = context_.messages](std::size_t bytes) {
        if (sink != nullptr) sink->expect_pause(bytes);
    };
}

void Group::tick() {
    if (!takes_part(health())) return;
    if (reload_) load_again();
    if (disk_patience_ > 0) --disk_patience_;
    if (snapshot_patience_ > 0) --snapshot_patience_;
    watch_incoming();
    if (!takes_part(health())) return;
    leave_full_disk();
    const uint32_t factor = in_grace_period() ? GracePeriod::kTimeoutFactor : 1;
    if (raft_->quiescent()) {
        raft_->tick_quiescent([this, factor](ReplicaId replica) {
            return context_.heartbeats->unheard(options_.id, replica) / factor;
        });
    } else {
        if (factor > 1 && ++grace_ticks_ % factor != 0) raft_->defer_timeout();
        raft_->tick();
    }
    measure();
    if (raft_->has_ready() || has_pending()) touch();
}

bool Group::needs_ticks() const {
    return takes_part(health()) && (raft_->needs_ticks() || raft_->quiescent() || reload_);
}

void Group::fail(GroupHealth health, const std::string& why) {
    failure_ = why;
    health_.store(health, std::memory_order_release);
    reload_.reset();
    show_following();
    committed_.clear();
    unstored_.clear();
    unapplied_.clear();
    drop_proposals();
    drop_reads();
    sources_.clear();
    drop_incoming();
    const bool led = leading_;
    if (led) machine_.on_follower(led_term_);  // while time() runs, as in update_role
    leading_ = false;
    measure();
    if (led && context_.heartbeats != nullptr) context_.heartbeats->leader_stopped();
    if (health == GroupHealth::Diverged && context_.diverged) context_.diverged(options_.id, why);
}

void Group::wake() {
    raft_->wake();
    touch();
}

void Group::retire() {
    fail(GroupHealth::Removed, "the replica was removed");
    if (counters_ != nullptr) --counters_->roles[static_cast<std::size_t>(counted_role_)];
    counters_ = nullptr;
    touched_list_ = nullptr;
    machine_.unloaded();
}

bool Group::collect(storage::LogBatch& batch, bool hold, std::size_t& follower_bytes) {
    touched_ = false;
    if (!takes_part(health())) return false;
    update_role();
    // What was gathered before a hand-over began goes on if that fails.
    if (leading_ && !hold && !raft_->transferring()) {
        if (!deferred_until_) seal_pending();
        if (check_due()) settle_check();
    }
    tell_state();
    const bool rationed = raft_->role() != raft::Role::Leader && !options_.tell_commits;
    Result<raft::Ready> taken = raft_->ready(rationed ? follower_bytes : SIZE_MAX);
    if (!taken) {
        const bool forgot = taken.error().code == ErrorCode::Stale;
        const GroupHealth broken = forgot ? GroupHealth::Amnesic : GroupHealth::Failed;
        fail(raft_->diverged() ? GroupHealth::Diverged : broken, taken.error().message);
        return false;
    }
    raft::Ready& ready = *taken;
    if (ready.violation) report(*ready.violation);
    show_following();  // before a vote can leave
    send(ready.messages);
    committed_ = std::move(ready.committed);
    for (std::size_t i = 0; rationed && i < committed_.size(); ++i)
        follower_bytes -= std::min(follower_bytes, committed_[i].data.size());
    take_reads(ready);
    for (const raft::TransferId ended : ready.transfers_ended) {
        sources_.erase(ended);
    }
    for (const raft::SnapshotRequest& request : ready.snapshot_requests) {
        read_chunk(request);
    }
    for (const raft::SnapshotPart& part : ready.snapshot_parts) {
        keep_part(part);
    }
    if (!takes_part(health())) return false;
    if (raft_->has_ready()) touch();
    if (ready.persist.value() == 0) return false;
    if (ready.restored || std::exchange(meta_unwritten_, false)) {
        batch.meta(options_.id, meta_);
    } else if (!replaced_.empty()) {
        batch.generation(options_.id, meta_.generation);
    }
    for (const Generation generation : std::exchange(replaced_, {})) {
        to_be_void_.emplace_back(ready.persist, generation);
    }
    if (ready.truncate_from) batch.truncate(options_.id, *ready.truncate_from);
    for (const raft::Entry& entry : ready.entries) {
        batch.append(options_.id, entry.id, static_cast<uint8_t>(entry.kind), entry.data);
    }
    if (ready.hard_state) {
        const raft::HardState& state = *ready.hard_state;
        // Where followers are not read, the commit index only lets a restart apply entries sooner.
        // But it must not fall behind a configuration: that decides who may campaign.
        const bool settled =
            raft_->configurations().latest_index().value() + storage::LogHardState::kCommitLagMax <=
            state.commit.value();
        const bool commit_may_lag = !options_.tell_commits && !ready.restored && settled;
        batch.hard_state(options_.id, storage::HardState{state.term, state.voted_for, state.commit},
                         commit_may_lag);
    }
    count_log_bytes(ready.entries);
    waiting_.push_back(Waiting{ready.persist, std::move(ready.messages_after)});
    return true;
}

void Group::seal_pending() {
    while (!sealed_.empty() || !pending_.empty()) {
        CommandBatch& commands = sealed_.empty() ? pending_ : sealed_.front();
        lead_stamp_ = time();
        const uint32_t count = commands.count();
        const std::size_t bytes = commands.command_bytes();
        std::optional<uint64_t> wall_ms;
        if (machine_.wants_wall_time()) {
            const int64_t wall = context_.clock.wall() / std::chrono::milliseconds(1);
            wall_ms = static_cast<uint64_t>(std::max<int64_t>(wall, 0));
        }
        const Result<EntryId> id = raft_->propose(commands.seal(lead_stamp_, wall_ms));
        ASSERT(id.ok(), "a leader refused a proposal");
        in_flight_.push_back(InFlight{id->index, bytes, count, context_.clock.now()});
        if (!sealed_.empty()) sealed_.pop_front();
    }
    note_oldest();
}

bool Group::schedules_appends() const {
    return options_.late_appends && context_.appends != nullptr &&
           context_.messages->node_of(meta_.replica) != NodeId();
}

void Group::send(std::vector<raft::Message>& messages) {
    const bool scheduled = schedules_appends();
    const auto now =
        scheduled && !messages.empty() ? context_.clock.now() : std::chrono::nanoseconds();
    for (raft::Message& message : messages) {
        ASSERT(context_.messages != nullptr, "a lone voter has nobody to write to");
        if (auto* vote = std::get_if<raft::RequestVoteReply>(&message.body)) tell_clock(*vote);
        if (scheduled && std::holds_alternative<raft::AppendEntries>(message.body)) {
            context_.appends->send(options_.id, std::move(message), *raft_, now);
        } else {
            context_.messages->send(options_.id, std::move(message));
        }
    }
    messages.clear();
    // The successor needs every entry.
    if (scheduled && raft_->transferring()) context_.appends->release(context_.clock.now());
}

void Group::persisted() {
    ASSERT(!waiting_.empty(), "a write completed that nobody waits for");
    Waiting done = std::move(waiting_.front());
    waiting_.pop_front();
    if (!takes_part(health()) || done.number.value() == 0) return;
    send(done.messages);
    raft_->persisted(done.number);
    store_applied();
    while (!to_be_void_.empty() && to_be_void_.front().first == done.number) {
        void_generation(to_be_void_.front().second);
        to_be_void_.pop_front();
    }
    touch();
}

Status Group::apply_entry(const raft::Entry& entry, storage::StateBatch& batch) {
    if (entry.kind != raft::EntryKind::Command) return {};
    if (entry.data.size() >= GracePeriod::kBytesMin) pause_notifier()(entry.data.size());
    if (const auto agreed = decode_state_check(entry.data.text())) return check_state(*agreed);
    CommandReader commands(entry.data.text());
    if (commands.failed())
        return Error{ErrorCode::Corrupt, "the log entry holds no valid commands"};
    const ClusterTime time = std::max(time_, commands.time());
    const Status applied = machine_.apply(CommandEntry{entry.id, time, commands}, batch);
    if (!applied) return applied;
    time_ = time;
    commands_applied_ += commands.count();
    return {};
}

// The state has no log of its own, so a crash must never find it ahead of Raft's (R5).
void Group::apply_committed(storage::StateBatch& batch) {
    const bool durable = unstored_.empty() && committed_.back().id.index <= raft_->log().stable();
    if (durable || mutated(RuleMutant::StoredBeforeDurable)) return apply_entries(batch);
    storage::StateBatch held;
    apply_entries(held);
    if (health() == GroupHealth::Sound) unstored_.emplace_back(applied_.index, std::move(held));
}

void Group::store_applied() {
    for (; !unstored_.empty() && unstored_.front().first <= raft_->log().stable();
         unstored_.pop_front()) {
        if (const Status written = context_.state.write(unstored_.front().second); !written)
            return fail(GroupHealth::Failed, written.error().message);
        state_written_.store(unstored_.front().first.value(), std::memory_order_release);
    }
}

void Group::apply_entries(storage::StateBatch& batch) {
    batch.set_prefix(state_->prefix());
    const std::size_t commands_before = commands_applied_;
    for (const raft::Entry& entry : committed_) {
        ASSERT(entry.id.index == applied_.index.next(), "an entry applied out of order");
        const storage::StateBatch::Mark mark = batch.mark();
        const Status applied = apply_entry(entry, batch);
        if (!applied) {
            batch.rollback(mark);
            lose_state({ErrorCode::Corrupt, "entry " + std::to_string(entry.id.index.value()) +
                                                ": " + applied.error().message});
            break;
        }
        const bool begins_term = std::exchange(applied_, entry.id).term != entry.id.term;
        unapplied_.remove(entry.data.size());
        note_written(entry, batch, mark);
        if (!begins_term) continue;
        terms_.add(entry.id);
        terms_.write(batch);  // no part of the digest, which older releases compare too
    }
    committed_.clear();
    // An entry without commands, as each new leader begins with, says nothing of the time. One with
    // an unchanged stamp does: a new leader's clock may be behind what this replica has counted.
    if (commands_applied_ != commands_before) time_seen_ = context_.clock.now();
    write_applied(batch);
}

void Group::after_apply() {
    if (unstored_.empty()) state_written_.store(applied_.index.value(), std::memory_order_release);
    while (!in_flight_.empty() && in_flight_.front().index <= applied_.index) {
        in_flight_bytes_ -= in_flight_.front().bytes;
        in_flight_commands_ -= in_flight_.front().commands;
        if (counters_ != nullptr) counters_->proposals_pending -= in_flight_.front().commands;
        in_flight_.pop_front();
    }
    note_oldest();
    if (health() != GroupHealth::Sound) return;
    // Entries that were dropped or truncated are never applied.
    if (in_flight_bytes_ == 0 && applied_.index >= last_index()) unapplied_.clear();
    raft_->applied(applied_.index);
    answer_reads();
    machine_.applied(applied_.index);
    update_role();
    tell_state();
    if (raft_->has_ready() || check_due()) touch();
}

void Group::set_counters(GroupCounters* counters) {
    counters_ = counters;
    ++counters_->roles[static_cast<std::size_t>(counted_role_)];
}

void Group::count_role() {
    if (counters_ == nullptr) return;
    const raft::Role role = raft_->role();
    if (role != counted_role_) {
        --counters_->roles[static_cast<std::size_t>(counted_role_)];
        ++counters_->roles[static_cast<std::size_t>(role)];
        if (role == raft::Role::Leader) ++counters_->elections_won;
        const bool stood =
            counted_role_ == raft::Role::Candidate || counted_role_ == raft::Role::PreCandidate;
        if (stood && role == raft::Role::Follower) ++counters_->elections_lost;
        counted_role_ = role;
    }
    const bool transferred = std::exchange(counted_transfer_, raft_->transferring());
    if (transferred && !counted_transfer_ && context_.metrics != nullptr) {
        context_.metrics->add<Metric::RaftTransfers>(
            role == raft::Role::Leader ? ResultLabel::Failed : ResultLabel::Ok);
    }
    const ReplicaId leader = raft_->leader();
    if (leader.value() != 0 && leader != counted_leader_) {
        counted_leader_ = leader;
        ++counters_->leader_changes;
    }
}

// The own proposals among what is about to be applied.
void Group::note_commits(std::chrono::nanoseconds now) {
    if (counters_ == nullptr || committed_.empty()) return;
    for (const InFlight& entry : in_flight_) {
        if (entry.index > committed_.back().id.index) break;
        counters_->commits.push_back(now - entry.proposed);
    }
}

void Group::update_role() {
    count_role();
    const bool leader = raft_->role() == raft::Role::Leader;
    if (!leader) states_heard_.clear();
    if (leading_ && (!leader || raft_->term() != led_term_)) {
        // While time() runs: what it passes on has aged by that.
        machine_.on_follower(led_term_);
        leading_ = false;
        drop_proposals();
    }
    const bool has_state = !raft_->stateless() || mutated(raft::Mutant::StatelessServes);
    if (!leading_ && leader && has_state && applied_.index >= raft_->term_start()) {
        leading_ = true;
        led_term_ = raft_->term();
        lead_base_ = time_;
        lead_stamp_ = time_;
        // Time has gone on since the last entry, which may be long ago in an idle group. It was
        // stamped before it was applied here, so this clock is never ahead of the earlier one.
        lead_since_ = time_seen_;
        check_proposed_ = LogIndex();
        machine_.on_leader(led_term_);
    }
}

void Group::drop_proposals() {
    pending_ = CommandBatch();
    deferred_until_.reset();
    sealed_.clear();
    in_flight_.clear();
    if (counters_ != nullptr) {
        counters_->proposals_pending -= in_flight_commands_;
        counters_->proposals_failed += in_flight_commands_;
    }
    in_flight_bytes_ = 0;
    in_flight_commands_ = 0;
    note_oldest();
}

void Group::note_oldest() {
    const auto since =
        in_flight_.empty() ? std::chrono::nanoseconds(0) : in_flight_.front().proposed;
    uncommitted_since_.store(since, std::memory_order_relaxed);
}

// With each tick. A group that sleeps has no follower that lacks anything.
void Group::measure() {
    uint64_t lag = 0;
    uint64_t unreplicated = 0;
    bool stalled = false;
    if (leading_ && raft_->role() == raft::Role::Leader) {
        const uint64_t last = raft_->log().last().index.value();
        for (const auto& [replica, progress] : raft_->progress()) {
            lag = std::max(lag, last - progress.match().value());
            constexpr uint32_t kStalledRounds = 5;
            stalled =
                stalled || (std::max(progress.behind_rounds(),
                                     progress.recently_active() ? 0 : progress.silent_rounds()) >=
                                kStalledRounds &&
                            raft_->configuration().votes(replica));
        }
        const uint64_t held = raft_->held_by_electors().value();
        unreplicated = std::max(applied_.index.value(), held) - held;
    }
    lag_.store(lag, std::memory_order_relaxed);
    stalled_.store(stalled, std::memory_order_relaxed);
    unreplicated_.store(unreplicated, std::memory_order_relaxed);
}

}  // namespace quorate::cluster
