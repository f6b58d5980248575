// What is asked of a group besides proposals: members, leadership, reads.
#include <utility>
#include <variant>

#include "cluster/group/follower_space.h"
#include "cluster/group/group.h"
#include "cluster/group/group_runner.h"
#include "cluster/raft/mutants.h"
#include "proto/base/metrics.h"

namespace quorate::cluster {

Result<EntryId> Group::change(const raft::Configuration& target) {
    if (health() != GroupHealth::Sound)
        return Error{ErrorCode::Unavailable, "the replica is out of service"};
    touch();
    Result<EntryId> begun = raft_->change(target);
    if (begun && context_.metrics != nullptr) context_.metrics->add<Metric::RebalanceMoves>();
    return begun;
}

Status Group::transfer(ReplicaId to) {
    if (health() != GroupHealth::Sound)
        return Error{ErrorCode::Unavailable, "the replica is out of service"};
    touch();
    return raft_->transfer(to);
}

Status Group::plan_transfer(ReplicaId to) {
    const bool possible = health() == GroupHealth::Sound && leading_ && !raft_->transferring() &&
                          to != self() && raft_->configuration().votes(to);
    if (!possible || !machine_.prepare_transfer(to)) return transfer(to);
    touch();
    return {};
}

void Group::set_known(std::vector<ReplicaId> replicas) {
    if (raft_) raft_->set_known(std::move(replicas));
}

void Group::set_priority(uint32_t priority) {
    priority_ = priority;
    if (!raft_ || disk_full_) return;
    raft_->set_priority(priority);
    if (raft_->has_ready()) touch();
}

raft::Configuration Group::configuration() const {
    return raft_ ? raft_->configuration() : raft::Configuration{};
}

LogIndex Group::configuration_index() const {
    return raft_ ? raft_->configurations().latest_index() : LogIndex();
}

std::span<const raft::ConfigurationEntry> Group::configurations() const {
    if (!raft_) return {};
    return raft_->configurations().entries();
}

LogIndex Group::committed() const {
    return raft_ ? raft_->log().committed() : LogIndex();
}

std::vector<GroupFollower> Group::followers() const {
    std::vector<GroupFollower> followers;
    if (!leading_) return followers;
    for (const auto& [replica, progress] : raft_->progress()) {
        const bool keeps_up = progress.recently_active() && progress.behind_rounds() < 2 &&
                              progress.state() != raft::Progress::State::Snapshot;
        followers.push_back(
            {replica, progress.match(), progress.recently_active(), progress.priority(), keeps_up});
    }
    return followers;
}

const raft::Configuration* Group::configuration_led(Term term) const {
    // `leading_` outlasts a vote for somebody else until the next turn.
    const bool leads = health() == GroupHealth::Sound && leading_ && led_term_ == term &&
                       raft_->role() == raft::Role::Leader && raft_->term() == term;
    return leads ? &raft_->configuration() : nullptr;
}

// Only a replica that has heard the leader since its start: that is when lost state shows.
void Group::show_following() {
    const bool sound = mutated(raft::Mutant::StatelessWitness) ? takes_part(health())
                                                               : health() == GroupHealth::Sound;
    const bool follows =
        sound && raft_->role() == raft::Role::Follower && raft_->leader().value() != 0;
    const Term term = follows ? raft_->term() : Term();
    if (std::exchange(following_, term) != term) machine_.on_following(self(), term);
}

Status Group::read(std::function<void(bool)> done) {
    if (health() != GroupHealth::Sound)
        return Error{ErrorCode::Unavailable, "the replica is out of service"};
    const Result<raft::ReadId> read = raft_->read_index();
    if (!read) return read.error();
    // One at a time is timed.
    if (context_.metrics != nullptr && (!timed_read_ || !reads_.contains(timed_read_->first))) {
        timed_read_.emplace(*read, context_.clock.now());
    }
    reads_.emplace(*read, std::move(done));
    touch();
    return {};
}

raft::ReadId Group::narrow_round() const {
    return health() == GroupHealth::Sound ? raft_->narrow_round() : raft::ReadId();
}

void Group::widen_round() {
    raft_->widen_round();
    touch();
}

void Group::take_reads(const raft::Ready& ready) {
    confirmed_reads_.insert(confirmed_reads_.end(), ready.reads.begin(), ready.reads.end());
    for (const raft::ReadId failed : ready.reads_failed) {
        if (auto found = reads_.extract(failed)) found.mapped()(false);
    }
    answer_reads();
}

void Group::answer_reads() {
    while (!confirmed_reads_.empty() && confirmed_reads_.front().index <= applied_.index) {
        auto found = reads_.extract(confirmed_reads_.front().id);
        confirmed_reads_.pop_front();
        if (found && timed_read_ && found.key() == timed_read_->first) {
            context_.metrics->observe<Metric::RaftReadIndex>(context_.clock.now() -
                                                             timed_read_->second);
        }
        if (found) found.mapped()(true);
    }
}

void Group::drop_reads() {
    confirmed_reads_.clear();
    for (const auto& [id, done] : std::exchange(reads_, {})) {
        done(false);
    }
}

bool Group::refuse_append(const raft::Message& message) {
    const auto* append = std::get_if<raft::AppendEntries>(&message.body);
    const auto* part = std::get_if<raft::InstallSnapshot>(&message.body);
    const bool chunk = part != nullptr;
    // A whole snapshot that is much smaller than the state brings a purge that the log could not.
    if (chunk && part->offset == 0 && part->done && context_.disk != nullptr) {
        const uint64_t margin = context_.disk->plan().margin;
        if (part->data.size() < margin / 4 && stored_bytes() > margin) return false;
    }
    // A stalled store would block every worker of the node. The leader repeats the chunk.
    if (chunk && context_.state.congested()) return true;
    const bool grows = chunk || (append != nullptr && !append->entries.empty());
    const bool too_soon = chunk && snapshot_patience_ > 0;
    std::size_t bytes = 0;
    for (std::size_t i = 0; append != nullptr && i < append->entries.size(); ++i)
        bytes += append->entries[i].data.size();
    if (!too_soon && (!grows || disk(bytes) != storage::DiskState::Stop)) return false;
    if (counters_ != nullptr) ++counters_->appends_refused;
    return true;
}

// Before this disk is so full that nothing can be written another one takes over, if it can: the
// most caught-up active voter. A hand-over that fails is not tried again at once, so that what
// frees space still passes.
void Group::leave_full_disk() {
    const bool full = disk() != storage::DiskState::Ample;
    if (full != disk_full_) {
        disk_full_ = full;
        disk_patience_ = 0;
        raft_->set_priority(full ? kFullDiskPriority : priority_);
    }
    if (!full || !leading_ || disk_patience_ > 0) return;
    if (raft_->hand_over()) {
        disk_patience_ = 10 * options_.election_ticks;
        touch();
    }
}

}  // namespace quorate::cluster
