// The operator of a run: nodes join, are drained, decommissioned, lost and replaced, as the plan
// says, while clients and faults go on. The next change begins while groups still move for the
// last; only a disk is not lost before every group is where it belongs.
//
// *Thread*: one. *Owner*: the simulation.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/whole/faults.h"

namespace quorate::sim::whole {

class Changes {
  public:
    Changes(Stage& stage, Sites& sites);

    // One more, to that node unless it is a Join. Requires: the others are made.
    void request(Change change, uint32_t node);
    // Empty: all are made, and no group moves any more.
    [[nodiscard]] std::string unfinished() const;

  private:
    void step();
    // Each is called again and again, until it says that it is done.
    [[nodiscard]] bool make(Change change);
    [[nodiscard]] bool join(const std::string& name);
    [[nodiscard]] bool drain();
    [[nodiscard]] bool decommission();
    [[nodiscard]] bool replace();

    [[nodiscard]] std::optional<GroupId> moving() const;
    [[nodiscard]] NodeId chosen() const { return NodeId(chosen_ + 1); }
    void ask(const cluster::MetaCommandBody& body);
    void choose();

    Stage& stage_;
    Sites& sites_;
    Random random_;
    std::vector<Change> wanted_;
    cluster::MetaView meta_;  // the latest that any node has had
    std::size_t made_ = 0;
    uint32_t newcomer_;    // the node that joins next
    uint32_t chosen_ = 0;  // the node that this change is done to
    bool drained_ = false;
};

}  // namespace quorate::sim::whole
