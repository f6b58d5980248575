// What happens to the cluster of a backlog run: one operation or failure at a time, each played
// until the cluster is whole again.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "tests/sim/whole/changes.h"
#include "tests/sim/whole/checkers/epilogue.h"
#include "tests/sim/whole/node/drops.h"

namespace quorate::sim::whole {

enum class Event : uint8_t {
    None,
    Transfer,
    Drain,
    RollingRestart,
    Join,
    Decommission,
    // Failures from here on.
    BrokenLinks,
    Kill,
    Pause,
    Partition,
    Outage,  // of all nodes
};

class Events {
  public:
    Events(const Epilogue& world, Links& links, Sites& sites, Changes& changes);

    // One that the cluster allows now.
    [[nodiscard]] Event draw();
    // It hits `node`, except that a rolling restart mostly spares it. `when_whole` is called after
    // each step. False: something is violated.
    [[nodiscard]] bool play(Event event, uint32_t node, const Work& when_whole);
    [[nodiscard]] bool await_whole();
    // Lets time pass until `fault` is empty, or `progress` has long stood still. Its last value.
    [[nodiscard]] std::string await_none(const std::function<std::string()>& fault,
                                         const std::function<uint64_t()>& progress);
    [[nodiscard]] bool pass(Micros time);
    [[nodiscard]] uint32_t any_node();
    [[nodiscard]] uint32_t node_leading(ShardId shard);

    // Those played so far, in words.
    [[nodiscard]] const std::string& history() const { return history_; }
    // Changes when any shard gets a new leader, which balancing also causes between events.
    [[nodiscard]] uint64_t elections() const;
    // Of all processes that ever ran.
    [[nodiscard]] Drops counted_drops() const;
    // Messages in the queues and outboxes of all replicas.
    [[nodiscard]] uint64_t stored_messages() const;

  private:
    [[nodiscard]] bool whole() const;
    void begin(Event event, uint32_t node);
    void restart_in_turn(uint32_t spared, const Work& when_whole);
    void for_each_other(uint32_t node, const std::function<void(uint32_t)>& visit) const;

    const Epilogue& world_;
    Stage& stage_;
    Links& links_;
    Sites& sites_;
    Changes& changes_;
    Random random_;
    uint32_t members_;
    bool joined_ = false;
    bool failed_ = false;
    std::string history_;
};

}  // namespace quorate::sim::whole
