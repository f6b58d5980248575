// R4 in production: every so many entries each replica tells its leader what it has written up to a
// common entry, as a hash. What a majority of the voters has the leader proposes, and every replica
// compares that with its own when it applies the proposal: who has another one stops.
//
// - A leader that is outvoted proposes nothing. It hands over to one of the majority, whose check
//   stops it in turn.
// - Without a majority nobody can tell who is wrong: of two voters, or while the third is away. All
//   go on, since one that stopped would take the group's quorum with it; the leader counts it.
// - A lone voter is right: what learners hold was made from it.
//
// The hash is a running one, over all changes of all batches without the prefix of the generation,
// so it costs no reading of the state; it travels with the applied index, also in snapshots. Equal
// hashes mean that the same changes were made in the same order.
#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "cluster/group/group.h"
#include "cluster/group/group_runner.h"
#include "cluster/group/heartbeats.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"

namespace quorate::cluster {

// `entry` is applied; what it changed was added to the batch since.
void Group::note_written(const raft::Entry& entry, const storage::StateBatch& batch,
                         storage::StateBatch::Mark since) {
    digest_ = batch.digest(since, digest_);
    if (entry.id.index.value() % options_.state_check_every != 0) return;
    if (in_doubt() && counters_ != nullptr) ++counters_->states_differ;
    checkpoint_ = StateDigest{entry.id.index, digest_};
}

// Once for each checkpoint and leader. One that is lost is made up for by the next.
void Group::tell_state() {
    const ReplicaId leader = raft_->leader();
    if (raft_->stateless()) return;
    if (leader.value() == 0 || leader == meta_.replica || checkpoint_.index.value() == 0) return;
    const std::pair now(raft_->term(), checkpoint_.index);
    if (std::exchange(state_told_, now) == now) return;
    context_.messages->send(options_.id,
                            raft::Message{meta_.replica, leader, raft_->term(), checkpoint_});
}

// True in any term: it is about entries that are committed.
void Group::hear_state(const raft::Message& message, const StateDigest& state) {
    const raft::Configuration& now = raft_->configuration();
    if (raft_->role() != raft::Role::Leader || message.to != meta_.replica ||
        !now.contains(message.from)) {
        return;
    }
    std::erase_if(states_heard_, [&now](const auto& heard) { return !now.contains(heard.first); });
    states_heard_[message.from] = state;
    if (check_due()) touch();
}

// What a majority of the voters has at the leader's checkpoint.
std::optional<StateDigest> Group::agreed_state() const {
    const auto agreed = [this](const StateDigest& state) {
        return state.index == checkpoint_.index &&
               raft_->configuration().quorum([&](ReplicaId replica) {
                   if (replica == meta_.replica) return checkpoint_ == state;
                   const auto heard = states_heard_.find(replica);
                   return heard != states_heard_.end() && heard->second == state;
               });
    };
    if (agreed(checkpoint_)) return checkpoint_;
    for (const auto& [replica, state] : states_heard_) {
        if (agreed(state)) return state;
    }
    return std::nullopt;
}

bool Group::check_due() const {
    if (!leading_ || checkpoint_.index <= check_proposed_ || raft_->transferring()) return false;
    // Alone it would ask itself.
    const raft::Configuration& now = raft_->configuration();
    const bool several = now.voters.size() + now.learners.size() > 1 || now.joint();
    return several && agreed_state().has_value();
}

// Requires: check_due().
void Group::settle_check() {
    const StateDigest agreed = *agreed_state();
    if (agreed == checkpoint_) {
        check_proposed_ = checkpoint_.index;
        raft_->propose(encode_state_check(agreed)).ignore_because("the next one will do");
        return;
    }
    ReplicaId to;
    LogIndex match;
    for (const auto& [replica, progress] : raft_->progress()) {
        const auto heard = states_heard_.find(replica);
        const bool sound = heard != states_heard_.end() && heard->second == agreed;
        const bool can_lead = raft_->configuration().votes(replica) && progress.recently_active();
        if (!sound || !can_lead || progress.match() < match) continue;
        to = replica;
        match = progress.match();
    }
    raft_->transfer(to).ignore_because("it is tried again until somebody else leads");
}

// Others have told another state of the checkpoint, and no check of it was proposed.
bool Group::in_doubt() const {
    return leading_ && checkpoint_.index > check_proposed_ &&
           std::any_of(states_heard_.begin(), states_heard_.end(), [this](const auto& heard) {
               return heard.second.index == checkpoint_.index && heard.second != checkpoint_;
           });
}

void Group::report(const raft::Ready::Violation& violation) const {
    if (context_.metrics != nullptr) context_.metrics->add<Metric::RaftViolations>();
    if (context_.logger == nullptr) return;
    context_.logger->error(
        {"raft_protocol_violated",
         "a replica broke the Raft protocol; check that no data directory was copied or restored"},
        {{"group", options_.id.value()},
         {"term", term().value()},
         {"node", context_.messages->node_of(violation.from).value()},
         {"what", violation.what}});
}

Status Group::check_state(const StateDigest& agreed) {
    // Overtaken by the next one on its way: that will be compared.
    if (agreed.index != checkpoint_.index) return {};
    if (agreed.digest == checkpoint_.digest) {
        if (counters_ != nullptr) ++counters_->state_checks;
        return {};
    }
    if (counters_ != nullptr) ++counters_->states_differ;
    char digests[64];
    std::snprintf(digests, sizeof(digests), "%016" PRIx64 ", the majority has %016" PRIx64,
                  checkpoint_.digest, agreed.digest);
    return Error{ErrorCode::Corrupt, "the state at entry " + std::to_string(agreed.index.value()) +
                                         " differs from the majority's: this replica has hash " +
                                         digests};
}

}  // namespace quorate::cluster
