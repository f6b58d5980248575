// Logs one line when Raft groups lose their quorum, as this node sees it, and one when all have it
// again.
//
// A group counts as lost when a majority of its voters has been out of reach for kLostAfter. The
// longer kDoubtfulAfter applies where the view is less certain: the voters run but elect nobody,
// the group has not served since this process started, or this node is leaving the cluster.
//
// Thread: the main one. Owner: CarryOver, because a node that was cut off rejoins before it has a
// quorum again. Time is an argument. Errors: none.
#pragma once

#include <chrono>
#include <map>
#include <optional>

#include "cluster/runtime/cluster.h"
#include "proto/base/log.h"

namespace quorate::broker {

class QuorumWatch {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::seconds kLostAfter{3};
    static constexpr std::chrono::seconds kDoubtfulAfter{15};
    static constexpr std::chrono::seconds kRegainedAfter{3};

    // About once a second.
    void observe(const cluster::ClusterSummary& summary, Time now, const Log& log);

  private:
    struct GroupState {
        bool has_served = false;
        bool lost = false;  // until it serves again
        std::optional<Time> failing_since;
        std::optional<Time> minority_since;
    };

    static void update(GroupState& state, const cluster::GroupSummary& group, Time now,
                       bool leaving);
    void log_loss(const cluster::ClusterSummary& summary, const Log& log) const;

    std::map<GroupId, GroupState> groups_;
    Time observed_at_{};
    std::optional<Time> lost_at_;  // set from the first line to the second
    std::optional<Time> regained_at_;
};

}  // namespace quorate::broker
