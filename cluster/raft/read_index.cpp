// Raft §6.4 (read-only requests without the log).
//
// A read gets the commit index of now; it may be answered from a state that holds it as soon as
// a quorum has said, after the read came, that this replica still leads. One heartbeat asks for all
// reads that wait: it names the newest, and a follower's answer names it again. An id is never used
// twice, or the late answer to an earlier read would vouch for a later one.
#include <algorithm>
#include <iterator>

#include "cluster/raft/mutants.h"
#include "cluster/raft/raft_node.h"

namespace quorate::raft {

Result<ReadId> RaftNode::read_index() {
    if (role_ != Role::Leader) return Error{ErrorCode::NotLeader, "the replica is not the leader"};
    // Until then its commit index may be behind what earlier leaders have committed.
    if (log_.committed() < term_start_ && !mutated(Mutant::ReadBeforeOwnTerm)) {
        return Error{ErrorCode::Unavailable,
                     "the leader has not committed an entry in its term yet"};
    }
    if (reads_.size() >= options_.reads_max) {
        return Error{ErrorCode::LimitExceeded, "too many reads are waiting for a quorum"};
    }
    wake();
    const bool reuse = mutated(Mutant::ReadIdReused) && last_read_.value() % 2 == 1;
    if (!reuse) ++last_read_;
    reads_.push_back(ReadState{last_read_, log_.committed()});
    confirm_reads();
    return last_read_;
}

void RaftNode::confirm_reads() {
    while (!reads_.empty()) {
        const ReadId wanted = reads_.front().id;
        const auto vouched = [this, wanted](ReplicaId voter) {
            if (voter == options_.self) return true;
            const auto found = progress_.find(voter);
            return found != progress_.end() && found->second.read_echo() >= wanted;
        };
        if (!configuration().quorum(vouched) && !mutated(Mutant::ReadWithoutQuorum)) return;
        reads_confirmed_.push_back(reads_.front());
        reads_.pop_front();
    }
}

// One round at a time; reads that come meanwhile share the next. A round that was lost is made up
// for by the next regular heartbeat.
void RaftNode::send_read_round() {
    if (reads_.empty() || reads_.front().id <= read_round_) return;
    // Where all are asked anyway, the round is the heartbeat that would be due next.
    const bool all = !options_.narrow_rounds && configuration().learners.empty();
    if (all && heartbeat_elapsed_ticks_ > 0) {
        heartbeat_elapsed_ticks_ = 0;
        return send_heartbeats();
    }
    read_round_ = last_read_;
    narrow_ = options_.narrow_rounds && quick_quorum();
    for (const auto& [replica, progress] : progress_) {
        if (configuration().votes(replica) && (!narrow_ || quick(replica)))
            send_heartbeat(replica, progress);
    }
}

bool RaftNode::quick(ReplicaId voter) const {
    return voter == options_.self || std::ranges::find(quickest_, voter) != quickest_.end();
}

bool RaftNode::quick_quorum() const {
    return configuration().quorum([this](ReplicaId voter) { return quick(voter); });
}

ReadId RaftNode::narrow_round() const {
    const bool under_way = !reads_.empty() && reads_.front().id <= read_round_;
    return narrow_ && under_way ? read_round_ : ReadId();
}

void RaftNode::widen_round() {
    if (narrow_round() == ReadId()) return;
    for (const auto& [replica, progress] : progress_) {
        if (configuration().votes(replica) && !quick(replica)) send_heartbeat(replica, progress);
    }
    narrow_ = false;
    quickest_.clear();
}

void RaftNode::drop_reads() {
    for (const ReadState& read : reads_) {
        reads_failed_.push_back(read.id);
    }
    reads_.clear();
    read_round_ = ReadId(0);
    quickest_.clear();
}

}  // namespace quorate::raft
