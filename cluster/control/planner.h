// Which commands `meta` needs next, so that groups get to where they belong: run by its leader.
//
// From the state to the next step, never the whole way: a group gets a new target when it has
// reached the last one, a bounded number of groups moves at a time, and no target drops a majority
// of the voters a group is configured with (but a single one, whose successor holds everything
// before it takes over). A node that is down keeps its replicas for `replace_after`, and is never
// the reason for fewer copies. A node on its way out keeps `meta` and `wildcards`, which it needs
// to serve, until it holds nothing else.
//
// A move of a small shard takes a few ticks and hardly any bytes. Where such a shard has lost a
// voter, its move is *quick*, and has wider limits of its own. A group without a running majority
// cannot move, and takes no room from those that can.
//
// Spread chooses the voters.
//
// How it is driven: `begin` when this node becomes the leader of `meta`, then `plan` after each
// applied entry and once a second; what it answers is proposed. Nothing is remembered but since
// when nodes are down and zones are unchanged, and whether leaders are spread over the workers. So
// commands that were lost come again, and those that come twice are Stale.
//
// Pure; time is an argument, any monotonic clock. Thread: the worker of `meta`. Owner: its runner.
// Errors: none. Spec: design §6 (Join, drain, leave), rules "Voters", R-8.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/meta/meta_state.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class Spread;

struct PlannerOptions {
    std::chrono::nanoseconds replace_after = std::chrono::minutes(10);
    uint32_t moves_max = 4;           // groups whose voters change at a time
    uint32_t moves_per_node_max = 2;  // of these, to the same node
    uint32_t quick_moves_max = 32;    // the same two, for quick moves
    uint32_t quick_moves_per_node_max = 16;
    std::size_t commands_max = 64;  // of one plan
    // While only some nodes have a zone, the others may report one for this long after a change:
    // a node has just joined, or a rolling restart is setting the zones.
    std::chrono::nanoseconds zones_within = std::chrono::minutes(5);
    uint32_t workers = 1;  // of this node; the others are taken to have as many
};

class Planner {
  public:
    // Whether a shard is known to hold little. Empty: none is.
    using IsSmall = std::function<bool(GroupId)>;

    explicit Planner(const PlannerOptions& options = {}) : options_(options) {}

    void set_small_probe(IsSmall is_small) { is_small_ = std::move(is_small); }
    void begin();
    [[nodiscard]] std::vector<MetaCommandBody> plan(const MetaState& state,
                                                    std::chrono::nanoseconds now);

  private:
    using Nodes = std::vector<NodeId>;
    // Moves under way, as far as they are planned.
    struct Traffic {
        uint32_t moves = 0;
        std::map<NodeId, uint32_t> to;
    };
    struct Draft {
        Nodes voters;
        Nodes learners;
    };

    void note_down(const MetaState& state, std::chrono::nanoseconds now);
    void note_zones(const MetaState& state, std::chrono::nanoseconds now);
    [[nodiscard]] bool zones_pending() const;
    // It is not to lose what it has: it stays, and is not down for too long.
    [[nodiscard]] bool keeps(NodeId id) const;
    [[nodiscard]] bool dead(NodeId id) const;
    [[nodiscard]] Nodes learners_everywhere(const Nodes& voters) const;
    [[nodiscard]] bool is_quick(GroupId id, const MetaGroup& group) const;
    [[nodiscard]] bool can_move(const MetaGroup& group) const;
    [[nodiscard]] Traffic& traffic_of(GroupId id);
    [[nodiscard]] bool has_room(GroupId id, NodeId node) const;
    [[nodiscard]] bool stuck(const MetaGroup& group) const;
    [[nodiscard]] bool holds_shard(NodeId id) const;
    void count_moves();
    void draft_voters(GroupId id, const MetaGroup& group, bool repairs);
    // False: too much is moving already.
    [[nodiscard]] bool draft_move(GroupId id, const Nodes& next, bool moving);
    void draft_for_load();
    void draft_all_voters();
    void draft_leaders();

    PlannerOptions options_;
    IsSmall is_small_;
    std::map<NodeId, std::chrono::nanoseconds> down_since_;
    std::map<NodeId, std::string> zones_;  // of the nodes that stay
    std::chrono::nanoseconds zones_since_{};
    Nodes spread_for_;  // the nodes over whose workers the leaders have been spread

    // Of the plan being made.
    const MetaState* state_ = nullptr;
    std::chrono::nanoseconds now_{};
    Spread* spread_ = nullptr;
    bool postponed_ = false;  // a move had no room
    std::set<GroupId> quick_;
    Traffic traffic_;
    Traffic quick_traffic_;
    std::map<GroupId, Draft> drafts_;
};

}  // namespace quorate::cluster
