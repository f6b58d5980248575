// Raft §3.10 (leadership transfer), and priorities, by which leaders are spread over the nodes.
//
// A hand-over takes the way of §3.10: no new proposals, the target gets what it lacks, TimeoutNow
// makes it campaign at once, without asking first (§9.6) and with a mark that passes the leases of
// §4.2.3. When it has not won within an election timeout the leader goes on.
//
// Priority is a wish, never a condition: a lower one waits longer before it campaigns, and
// a leader that meets a higher one hands over now and then.
#include <algorithm>
#include <utility>

#include "cluster/raft/mutants.h"
#include "cluster/raft/raft_node.h"

namespace quorate::raft {

Status RaftNode::transfer(ReplicaId to) {
    if (role_ != Role::Leader) return Error{ErrorCode::NotLeader, "the replica is not the leader"};
    const Configuration& electors = configurations_.at(log_.committed()).configuration;
    if (to == options_.self || !configuration().votes(to) || !electors.votes(to)) {
        return Error{ErrorCode::InvalidArgument,
                     "the target replica is not a voter or is already the leader"};
    }
    if (transfer_ && transfer_->to != to) {
        return Error{ErrorCode::Unavailable, "another leadership transfer is in progress"};
    }
    if (transfer_) return {};
    wake();
    transfer_ = Transfer{to, options_.election_ticks, false};
    continue_transfer();
    return {};
}

bool RaftNode::hand_over() {
    const ReplicaId to = successor(priority_);
    if (to.value() == 0 || transfer_) return false;
    return transfer(to).ok();
}

void RaftNode::set_priority(uint32_t priority) {
    if (std::exchange(priority_, priority) == priority || !quiescent_) return;
    // No heartbeat will ask for it, nor tell what others have become.
    if (role_ == Role::Leader) {
        wake();
    } else {
        send(leader_, HeartbeatReply{ReadId(0), this->priority()});
    }
}

// The one that is asked may still lack entries: the others would refuse it their votes.
void RaftNode::continue_transfer() {
    if (!transfer_ || transfer_->asked) return;
    const auto target = progress_.find(transfer_->to);
    if (target == progress_.end()) {
        transfer_.reset();
        return;
    }
    const bool caught_up = target->second.match() == log_.last().index;
    if (!caught_up && !mutated(Mutant::TransferToLaggard)) return;
    transfer_->asked = true;
    send(transfer_->to, TimeoutNow{});
}

void RaftNode::tick_transfer() {
    if (transfer_ && --transfer_->ticks_left == 0) transfer_.reset();
}

// After a round of check-quorum. Bounded to one attempt in `hand_over_rounds`, and never while
// anything else is under way.
void RaftNode::consider_hand_over() {
    if (stateless()) return pass_to_longer_log();
    // A leader that cannot read its log up to its own first entry serves nobody.
    if (backoff_.waiting() && log_.applied() < term_start_) return give_up_leadership();
    if (options_.hand_over_rounds == 0) return;
    if (++rounds_led_ < options_.hand_over_rounds) return;
    if (hand_over()) rounds_led_ = 0;
}

void RaftNode::give_up_leadership() {
    if (mutated(Mutant::StatelessLeaderStays)) return;
    const ReplicaId to = transfer_ ? ReplicaId() : successor(std::nullopt);
    if (to.value() != 0 && progress_.at(to).priority_known())
        transfer(to).ignore_because("it is tried again while this replica leads");
}

// The only replica with a state may lack entries that this log has cut away. Another stateless
// voter may still have them, and which one is found by trying.
void RaftNode::pass_to_longer_log() {
    std::vector<ReplicaId> others;
    bool needed = false;
    for (const auto& [replica, progress] : progress_) {
        if (!configuration().votes(replica) || !progress.recently_active()) continue;
        if (!progress.stateless()) {
            needed = needed || progress.state() == Progress::State::Snapshot;
        } else if (progress.match() == log_.last().index) {
            others.push_back(replica);
        }
    }
    if (!needed || others.empty() || transfer_ || mutated(Mutant::StatelessLeaderKeepsShortLog))
        return;
    transfer(others[random_.below(others.size())])
        .ignore_because("it is tried again while this replica leads");
}

// The active voter with a state and the highest priority above `above` that holds all that is
// committed; among equals the one that holds most. 0: there is none, or now is not the time.
ReplicaId RaftNode::successor(std::optional<uint32_t> above) const {
    const bool changing =
        configuration().joint() || configurations_.latest_index() > log_.committed();
    // A stateless leader does not wait: the commit may need a snapshot, which it cannot send.
    const bool waits = (changing || log_.committed() < term_start_) && !stateless();
    if (role_ != Role::Leader || waits) return ReplicaId(0);
    const Configuration& electors = configurations_.at(log_.committed()).configuration;
    ReplicaId best;
    const Progress* of_best = nullptr;
    for (const auto& [replica, progress] : progress_) {
        if (!configuration().votes(replica) || !electors.votes(replica) ||
            !progress.recently_active() || progress.stateless() ||
            progress.match() < log_.committed() || (above && progress.priority() <= *above)) {
            continue;
        }
        const bool better =
            of_best == nullptr || progress.priority() > of_best->priority() ||
            (progress.priority() == of_best->priority() && progress.match() > of_best->match());
        if (!better) continue;
        best = replica;
        of_best = &progress;
    }
    return best;
}

void RaftNode::on_timeout_now(const Message& message) {
    if (role_ != Role::Follower || leader_ != message.from || !may_campaign()) return;
    become_candidate();
    ask_for_votes(Asking::ForTransfer);
}

}  // namespace quorate::raft
