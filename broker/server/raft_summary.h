// Logs one line for a burst of elections, leadership transfers and replica moves, whose single
// steps are debug lines.
//
// The line follows when nothing has changed for kQuietFor, or after kBurstMax. It compares what
// this node knows from one call to the next, so a change that is undone in between is not counted.
//
// Thread: the main one. Owner: the broker. Time is an argument. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/runtime/cluster.h"
#include "proto/base/log.h"

namespace quorate::broker {

class RaftSummary {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::seconds kQuietFor{5};
    static constexpr std::chrono::seconds kBurstMax{30};

    // About once a second.
    void observe(const cluster::ClusterSummary& summary, Time now, const Log& log);

  private:
    struct Seen {
        NodeId leader;  // the last one that was known
        std::vector<NodeId> voters;
        std::vector<NodeId> learners;
    };
    struct Burst {
        Time began{};
        Time changed_at{};
        uint64_t leader_changes = 0;
        uint64_t membership_changes = 0;
    };

    Burst& note_change(Time now);

    std::map<GroupId, Seen> groups_;
    std::optional<Burst> burst_;
};

}  // namespace quorate::broker
