// Idle groups: a leader whose followers hold everything tells them that no heartbeats will follow,
// and neither side needs ticks until something happens. What heartbeats are for besides (§6.2) is
// watched once for all groups of two nodes (cluster/group/heartbeats.h): a follower counts its
// election timeout by the silence of the leader's node, a leader is judged by its quorum again as
// soon as a follower's node is silent. Safety never rests on ticks. (Not in the dissertation.)
#include <algorithm>
#include <utility>

#include "cluster/raft/raft_node.h"
#include "proto/base/assert.h"

namespace quorate::raft {

bool RaftNode::idle() const {
    const LogIndex last = log_.last().index;
    if (log_.committed() != last || log_.stable() != last || log_.applied() != last) return false;
    if (!reads_.empty() || transfer_ || configuration().joint()) return false;
    if (successor(priority_).value() != 0 && options_.hand_over_rounds != 0) return false;
    return std::all_of(progress_.begin(), progress_.end(), [last](const auto& entry) {
        return entry.second.match() == last && entry.second.recently_active() &&
               !entry.second.stateless();
    });
}

// After a round of check-quorum.
void RaftNode::consider_quiescence() {
    const LogIndex last = log_.last().index;
    const bool nothing_new = std::exchange(last_of_round_, last) == last;
    idle_rounds_ = nothing_new && idle() ? idle_rounds_ + 1 : 0;
    if (options_.quiesce_rounds == 0 || idle_rounds_ < options_.quiesce_rounds) return;
    quiescent_ = true;
    for (const auto& [replica, progress] : progress_) {
        send(replica, Heartbeat{log_.committed(), last_read_, true});
    }
}

// What a follower is told; it agrees when it holds everything, too.
void RaftNode::follow_into_quiescence(const Heartbeat& heartbeat) {
    quiescent_ = heartbeat.quiesce && !stateless() && options_.quiesce_rounds != 0 &&
                 heartbeat.commit == log_.last().index && log_.committed() == log_.last().index;
}

void RaftNode::tick_quiescent(const Silence& silence) {
    backoff_.tick();
    if (role_ != Role::Leader) {
        elapsed_ticks_ = silence(leader_);
        quiescent_ = elapsed_ticks_ < options_.election_ticks;
        return;
    }
    bool missing = false;
    for (auto& [replica, progress] : progress_) {
        if (silence(replica) < options_.election_ticks) continue;
        // A round of check-quorum that heard nothing of it.
        (void)progress.take_active();
        missing = true;
    }
    if (missing) wake();
}

void RaftNode::wake() {
    if (!quiescent_) return;
    ASSERT(role_ == Role::Leader, "followers are woken by what they hear, or do not");
    quiescent_ = false;
    idle_rounds_ = 0;
    elapsed_ticks_ = 0;
    heartbeat_elapsed_ticks_ = 0;
    send_heartbeats();
}

// Somebody is awake: what the leader says tells its follower more than this does. Another
// follower's request for votes is no reason to forget for how long the leader was silent.
void RaftNode::wake_for(const Message& message) {
    if (!quiescent_) return;
    if (role_ == Role::Leader) {
        // The answers to its last heartbeat, and news of priorities.
        if (!std::holds_alternative<HeartbeatReply>(message.body)) wake();
        return;
    }
    const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
    quiescent_ = heartbeat != nullptr && heartbeat->quiesce;
}

}  // namespace quorate::raft
