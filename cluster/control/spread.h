// Spreads the voters of groups over zones, and those of shards evenly over nodes.
//
// It starts from where the replicas are, not from a ranking, so a replica moves only for a reason:
//
//   1. its group has too many or too few voters, or one on a node that is leaving or dead;
//   2. its zone has more than its share of the group's voters;
//   3. its node holds at least two shards more than another that may take it.
//
// No move for a later reason creates an earlier one, and each makes zones or loads more equal, so
// the moves end. Each result is one step, which never drops a majority of three or more voters
// unless a single voter is to remain. A group that survives the loss of any zone gives that up only
// when no placement could keep it, or to replace a voter that is lost.
//
// Pure. Thread: any. Owner: the Planner, for one plan. Errors: none. Spec: rules "Voters".
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/meta/meta_state.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class Spread {
  public:
    using Nodes = std::vector<NodeId>;
    // Returns whether a node can receive another replica now.
    using HasRoom = std::function<bool(NodeId)>;
    struct Move {
        GroupId group;
        Nodes voters;
    };
    struct Absent {
        std::set<NodeId> dead;     // These nodes are down for so long that their replicas move.
        std::set<NodeId> overdue;  // These are down for so much longer that any zone will do.
    };

    // A node without a zone counts as a zone of its own. With `zones_pending`, such a node may
    // still report a zone, so no move relies on its being alone.
    Spread(const MetaState& state, const Absent& absent, bool zones_pending);

    // Returns the group's next voters, for reasons 1 and 2, or `voters` if no step is due.
    [[nodiscard]] Nodes next_voters(GroupId id, const Nodes& voters, const HasRoom& has_room) const;
    // Returns the next move for reason 3, if there is one.
    [[nodiscard]] std::optional<Move> next_for_load() const;
    // Returns true if moving from `voters` to `target` would needlessly give up safety against the
    // loss of a zone. Such a target was planned before a zone was known or a node had returned.
    [[nodiscard]] bool unsafe_in_vain(const Nodes& voters, const Nodes& target) const;
    // Records a shard's new target, so that later decisions see the changed loads.
    void place(GroupId id, const Nodes& voters);

  private:
    struct Host {
        std::size_t zone = 0;
        bool zone_pending = false;
        bool up = false;
        bool stays = false;
        bool keeps = false;  // The node stays and is not dead.
        bool active = false;
        bool overdue = false;
        std::size_t load = 0;  // the number of shards whose target includes this node

        [[nodiscard]] bool lost() const { return !up && !keeps; }
    };

    // Returns how many voters the fullest zone holds at best, using only the `counted` hosts.
    [[nodiscard]] std::size_t fewest_in_a_zone(std::size_t voters, bool Host::*counted) const;
    // Returns how many of a group's `voters` one zone should hold at most.
    [[nodiscard]] std::size_t share(std::size_t voters) const;
    [[nodiscard]] std::size_t voters_wanted(GroupId id) const;
    [[nodiscard]] std::size_t in_zone_of(NodeId node, const Nodes& voters) const;
    [[nodiscard]] std::size_t in_fullest_zone(const Nodes& voters) const;
    [[nodiscard]] bool gives_up_safety(const Nodes& voters, const Nodes& next) const;
    [[nodiscard]] std::size_t load_for(GroupId id, NodeId node) const;

    // Returns the best node for a new voter, or 0 if there is none. The group will have `count`
    // voters. If `urgent`, a node with room in a full zone beats waiting for room in another zone.
    [[nodiscard]] NodeId best_newcomer(GroupId id, const Nodes& voters, std::size_t count,
                                       const HasRoom& has_room, bool urgent = false) const;
    [[nodiscard]] NodeId first_to_drop(GroupId id, const Nodes& among, const Nodes& voters) const;
    [[nodiscard]] Nodes resized(GroupId id, Nodes voters, const HasRoom& has_room) const;
    [[nodiscard]] Nodes repaired(GroupId id, const Nodes& voters, const HasRoom& has_room) const;
    [[nodiscard]] Nodes spread_out(GroupId id, const Nodes& voters, const HasRoom& has_room) const;
    [[nodiscard]] std::optional<Move> move_between(NodeId from, NodeId to,
                                                   const std::vector<GroupId>& shards) const;

    const bool zones_pending_;
    std::map<NodeId, Host> hosts_;
    std::size_t zones_ = 0;
    std::size_t staying_ = 0;
    uint32_t replication_factor_ = 0;
    std::vector<std::size_t> fewest_;   // fewest_in_a_zone() for Host::keeps, by number of voters
    std::map<GroupId, Nodes> targets_;  // Only shards are listed.
    std::set<GroupId> at_rest_;         // These shards have reached their targets.
};

}  // namespace quorate::cluster
