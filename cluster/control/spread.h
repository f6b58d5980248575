// Spreads the voters of groups over zones, and those of shards evenly over nodes.
//
// It starts from where the replicas are, not from a ranking, so a replica moves only for a reason:
//
//   1. its group has too many or too few voters, or one on a node that is leaving or dead;
//   2. its zone has more than its share of the group's voters;
//   3. its node holds at least two shards more than another that may take it.
//
// No move for a later reason creates an earlier one, and each makes zones or loads more equal, so
// the moves end. Each answer is one step, which drops no majority of three or more voters unless a
// single voter is to remain. A group that survives the loss of any zone gives that up only when no
// placement could keep it, or to replace a voter that is lost.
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
    // Whether a node can receive another replica now.
    using HasRoom = std::function<bool(NodeId)>;
    struct Move {
        GroupId group;
        Nodes voters;
    };
    struct Absent {
        std::set<NodeId> dead;     // down for so long that their replicas move
        std::set<NodeId> overdue;  // for so much longer that any node with room will do
    };

    // A node without a zone is a zone of its
    // own; with `zones_pending` it may still report one, so no move relies on that.
    Spread(const MetaState& state, const Absent& absent, bool zones_pending);

    // The next voters of a group that has these, for reasons 1 and 2. The same: it stays.
    [[nodiscard]] Nodes next_voters(GroupId id, const Nodes& voters, const HasRoom& has_room) const;
    // The next move for reason 3.
    [[nodiscard]] std::optional<Move> next_for_load() const;
    // A target that was made before a zone was known, or before a node returned.
    [[nodiscard]] bool unsafe_in_vain(const Nodes& voters, const Nodes& target) const;
    // Takes note of a new target.
    void place(GroupId id, const Nodes& voters);

  private:
    struct Host {
        std::size_t zone = 0;
        bool zone_pending = false;
        bool up = false;
        bool stays = false;
        bool keeps = false;  // it stays and is not dead
        bool active = false;
        bool overdue = false;
        std::size_t load = 0;  // targets of shards

        [[nodiscard]] bool lost() const { return !up && !keeps; }
    };

    // The fewest of `voters` that the fullest zone must hold, among the hosts that are `counted`.
    [[nodiscard]] std::size_t fewest_in_a_zone(std::size_t voters, bool Host::*counted) const;
    // The most of `voters` that a zone should hold.
    [[nodiscard]] std::size_t share(std::size_t voters) const;
    [[nodiscard]] std::size_t voters_wanted(GroupId id) const;
    [[nodiscard]] std::size_t in_zone_of(NodeId node, const Nodes& voters) const;
    [[nodiscard]] std::size_t in_fullest_zone(const Nodes& voters) const;
    [[nodiscard]] bool gives_up_safety(const Nodes& voters, const Nodes& next) const;
    [[nodiscard]] std::size_t load_for(GroupId id, NodeId node) const;

    // 0: there is none. `count`: how many voters the group will have.
    // `urgent`: a replica in a full zone is better than waiting for room in another.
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
    std::vector<std::size_t> fewest_;   // by the number of voters, among the hosts that keep
    std::map<GroupId, Nodes> targets_;  // of shards
    std::set<GroupId> at_rest_;         // shards that are where their target says
};

}  // namespace quorate::cluster
