// The rounds in which a quorum confirms that a shard is still led here, and the reads and
// answers that wait for them; and the witnesses that make a round needless.
//
// Thread: the worker's. Owner: WorkerNodes. Errors: what a deposed leader held is dropped, and is
// asked for again.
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

    // As GroupRunnerBase::confirm.
    [[nodiscard]] bool confirm(ShardId shard, std::function<void(bool)> done);
    void answer_confirmed(ShardId shard, const LeaderMode::Unconfirmed& what);
    void read_retained(const RetainedQuery& query);

    // Whether the witness, which `from` sent, confirms that its shard is led here.
    [[nodiscard]] bool confirmed_by(const PortRef& from, const WitnessReport& report) const;
    // Whether a witness of that node could.
    [[nodiscard]] bool could_confirm(NodeId node, ShardId shard) const;
    // In between, witnessed() is true of the shards that the parcel's own witnesses confirm.
    void begin_parcel(const WorkerParcel& parcel);
    void end_parcel() { witnessed_.clear(); }
    [[nodiscard]] bool witnessed(ShardId shard) const;

    // Both once a turn. confirm_answers() returns true when a round has begun since its last call.
    void read_retained_held();
    [[nodiscard]] bool confirm_answers();

  private:
    LeaderMode& mode_;
    const RunnerTable& runners_;
    RetainedReplayer& replayer_;
    std::vector<RetainedQuery> retained_held_;  // bounded by the pages its askers wait for
    // No round has begun for them.
    std::map<ShardId, std::vector<LeaderMode::Unconfirmed>> unconfirmed_;
    bool round_begun_ = false;
    PortRef sender_;                  // of the parcel that is being read
    std::vector<ShardId> witnessed_;  // sorted
};

}  // namespace quorate::cluster
