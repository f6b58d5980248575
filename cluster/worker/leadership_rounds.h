// Runs the rounds in which a quorum confirms that a shard is still led here, and holds the
// reads and answers that wait for them. It also checks witnesses, which can replace a round.
//
// Thread: the worker's. Owner: WorkerNodes. Errors: what a deposed leader held is dropped, and the
// requester asks again.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "cluster/worker/retained_replayer.h"
#include "cluster/worker/runner_table.h"
#include "cluster/worker/services/leader_mode.h"

namespace quorate::cluster {

class LeadershipRounds {
  public:
    LeadershipRounds(LeaderMode& mode, const RunnerTable& runners, RetainedReplayer& replayer)
        : mode_(mode), runners_(runners), replayer_(replayer) {}

    // Begins a round; see GroupRunnerBase::confirm. Returns false if it could not begin one.
    [[nodiscard]] bool confirm(ShardId shard, std::function<void(bool)> done);
    void answer_confirmed(ShardId shard, const LeaderMode::Unconfirmed& what);
    void read_retained(const RetainedQuery& query);

    // Returns whether the witness that `from` has sent confirms that its shard is led here.
    [[nodiscard]] bool confirmed_by(const PortRef& from, const WitnessReport& report) const;
    // Returns whether a witness from that node could confirm it.
    [[nodiscard]] bool could_confirm(NodeId node, ShardId shard) const;
    // Between these two, witnessed() is true for the shards that the parcel's witnesses confirm.
    void begin_parcel(const WorkerParcel& parcel);
    void end_parcel() { witnessed_.clear(); }
    [[nodiscard]] bool witnessed(ShardId shard) const;

    // Call both once per iteration. confirm_answers() returns true if a round has begun since its
    // last call.
    void read_retained_held();
    [[nodiscard]] bool confirm_answers();

  private:
    LeaderMode& mode_;
    const RunnerTable& runners_;
    RetainedReplayer& replayer_;
    std::vector<RetainedQuery> retained_held_;  // bounded by the pages that loops wait for
    // These answers wait for a round that has not begun yet.
    std::map<ShardId, std::vector<LeaderMode::Unconfirmed>> unconfirmed_;
    bool round_begun_ = false;
    PortRef sender_;                  // the sender of the parcel that is being read
    std::vector<ShardId> witnessed_;  // sorted
};

}  // namespace quorate::cluster
