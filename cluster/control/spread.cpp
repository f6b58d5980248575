#include "cluster/control/spread.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "cluster/control/placement.h"
#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

bool is_among(NodeId node, const Spread::Nodes& nodes) {
    return std::ranges::find(nodes, node) != nodes.end();
}

// Returns how many voters may fail without the loss of the majority.
std::size_t spare_voters(std::size_t voters) {
    return (voters - 1) / 2;
}

Spread::Nodes with_replaced(Spread::Nodes voters, NodeId from, NodeId to) {
    std::erase(voters, from);
    voters.push_back(to);
    return voters;
}

}  // namespace

Spread::Spread(const MetaState& state, const Absent& absent, bool zones_pending)
    : zones_pending_(zones_pending), replication_factor_(state.cluster().replication_factor) {
    std::map<std::string_view, std::size_t> named;
    for (const auto& [id, node] : state.nodes()) {
        Host& host = hosts_[id];
        host.zone = node.zone.empty() ? zones_ : named.try_emplace(node.zone, zones_).first->second;
        if (host.zone == zones_) ++zones_;
        host.zone_pending = zones_pending && node.zone.empty();
        host.up = node.up();
        host.stays = node.stays();
        host.keeps = node.stays() && !absent.dead.contains(id);
        host.overdue = absent.overdue.contains(id);
        host.active = node.state == NodeState::Active;
        if (host.stays) ++staying_;
    }
    for (std::size_t voters = 0; voters <= MetaState::kVotersMax; ++voters)
        fewest_.push_back(fewest_in_a_zone(voters, &Host::keeps));
    for (const auto& [id, group] : state.groups()) {
        if (!shard_of_group(id)) continue;
        Nodes voters;
        for (const ReplicaId replica : group.voters)
            voters.push_back(node_of(replica));
        place(id, voters);
        if (group.settled()) at_rest_.insert(id);
    }
}

void Spread::place(GroupId id, const Nodes& voters) {
    if (!shard_of_group(id)) return;
    for (const NodeId node : std::exchange(targets_[id], voters))
        --hosts_.at(node).load;
    for (const NodeId node : voters)
        ++hosts_.at(node).load;
    at_rest_.erase(id);
}

std::size_t Spread::fewest_in_a_zone(std::size_t voters, bool Host::*counted) const {
    std::vector<std::size_t> sizes(zones_);
    for (const auto& [id, host] : hosts_) {
        if (host.*counted) ++sizes[host.zone];
    }
    for (std::size_t each = 1; each < voters; ++each) {
        std::size_t room = 0;
        for (const std::size_t size : sizes)
            room += std::min(size, each);
        if (room >= voters) return each;
    }
    return voters;
}

// While zones are pending, a node without one counts as a zone of its own, so the share may look
// too small. The larger bound keeps a group that is already safe from being moved meanwhile.
std::size_t Spread::share(std::size_t voters) const {
    const std::size_t fewest = fewest_[std::min(voters, MetaState::kVotersMax)];
    return zones_pending_ ? std::max(fewest, spare_voters(voters)) : fewest;
}

std::size_t Spread::voters_wanted(GroupId id) const {
    const std::size_t of_shards = voters_for(replication_factor_, staying_);
    if (shard_of_group(id)) return of_shards;
    const std::size_t most = voters_for(kEverywhereVotersMax, staying_);
    const auto safe = [this](std::size_t voters) {
        return fewest_in_a_zone(voters, &Host::stays) <= spare_voters(voters);
    };
    // With zones of 4, 1 and 1 nodes, three voters survive the loss of a zone and five do not.
    return of_shards <= 3 && !safe(most) && safe(3) ? 3 : most;
}

std::size_t Spread::in_zone_of(NodeId node, const Nodes& voters) const {
    const std::size_t zone = hosts_.at(node).zone;
    return static_cast<std::size_t>(
        std::ranges::count_if(voters, [&](NodeId each) { return hosts_.at(each).zone == zone; }));
}

std::size_t Spread::in_fullest_zone(const Nodes& voters) const {
    std::size_t most = 0;
    for (const NodeId node : voters)
        most = std::max(most, in_zone_of(node, voters));
    return most;
}

// Returns true if the step would make a group that survives the loss of any zone unsafe, although
// waiting can avoid that: a node that is down may return or be declared dead, or a pending zone may
// be reported. A step that replaces a lost voter is never held back.
bool Spread::gives_up_safety(const Nodes& voters, const Nodes& next) const {
    const auto safe = [this](const Nodes& nodes) {
        return in_fullest_zone(nodes) <= spare_voters(nodes.size());
    };
    const bool repairs = std::ranges::any_of(
        voters, [&](NodeId node) { return hosts_.at(node).lost() && !is_among(node, next); });
    if (repairs || !safe(voters) || share(next.size()) > spare_voters(next.size())) return false;
    return !safe(next) || std::ranges::any_of(next, [&](NodeId node) {
        return hosts_.at(node).zone_pending && !is_among(node, voters);
    });
}

bool Spread::unsafe_in_vain(const Nodes& voters, const Nodes& target) const {
    // A new leader of `meta` does not know for how long a node has been down.
    const bool all_up =
        std::ranges::all_of(voters, [this](NodeId node) { return hosts_.at(node).up; });
    return all_up && in_fullest_zone(target) > spare_voters(target.size()) &&
           gives_up_safety(voters, target);
}

// Only shards have a load, because every node has a replica of `meta` and `wildcards` anyway.
std::size_t Spread::load_for(GroupId id, NodeId node) const {
    return shard_of_group(id) ? hosts_.at(node).load : 0;
}

NodeId Spread::best_newcomer(GroupId id, const Nodes& voters, std::size_t count,
                             const HasRoom& has_room, bool urgent) const {
    Nodes able;
    for (const auto& [node, host] : hosts_) {
        if (host.keeps && host.up && !is_among(node, voters)) able.push_back(node);
    }
    if (able.empty()) return {};
    // Room comes before load, or one node that never catches up would hold up every repair.
    return std::ranges::min(able, {}, [&](NodeId node) {
        const Host& host = hosts_.at(node);
        const bool busy = shard_of_group(id) && !has_room(node);
        return std::tuple(urgent && busy, std::max(in_zone_of(node, voters) + 1, share(count)),
                          host.zone_pending, !host.active, busy, load_for(id, node),
                          ~placement_weight(id, node));
    });
}

NodeId Spread::first_to_drop(GroupId id, const Nodes& among, const Nodes& voters) const {
    return std::ranges::max(among, {}, [&](NodeId node) {
        const Host& host = hosts_.at(node);
        return std::tuple(host.lost(), !host.up, in_zone_of(node, voters), !host.keeps,
                          load_for(id, node), ~placement_weight(id, node));
    });
}

Spread::Nodes Spread::resized(GroupId id, Nodes voters, const HasRoom& has_room) const {
    const std::size_t wanted = voters_wanted(id);
    if (wanted > 0 && voters.size() >= wanted + 2) {
        for (int dropped = 0; dropped < 2; ++dropped)
            std::erase(voters, first_to_drop(id, voters, voters));
        return voters;
    }
    const std::size_t before = voters.size();
    while (voters.size() < wanted) {
        const NodeId newcomer = best_newcomer(id, voters, wanted, has_room);
        if (newcomer == NodeId()) break;
        voters.push_back(newcomer);
    }
    // Add voters only in pairs: an even number tolerates no more failures than one voter fewer.
    if ((voters.size() - before) % 2 == 1) voters.pop_back();
    return voters;
}

// Replaces all lost voters in one step, up to a minority. A lost voter that remained could block
// the move if its replica has to be rebuilt.
Spread::Nodes Spread::repaired(GroupId id, const Nodes& voters, const HasRoom& has_room) const {
    Nodes going = voters;
    std::erase_if(going, [this](NodeId node) { return hosts_.at(node).keeps; });
    Nodes next = voters;
    for (std::size_t replaced = 0; !going.empty(); ++replaced) {
        const NodeId from = first_to_drop(id, going, next);
        if (replaced > 0 && (replaced >= spare_voters(voters.size()) || !hosts_.at(from).lost()))
            break;
        Nodes rest = next;
        std::erase(rest, from);
        const NodeId to = best_newcomer(id, rest, voters.size(), has_room, hosts_.at(from).overdue);
        if (to == NodeId()) break;  // Keep the replica that is down rather than have one fewer.
        next = with_replaced(next, from, to);
        std::erase(going, from);
    }
    return next;
}

Spread::Nodes Spread::spread_out(GroupId id, const Nodes& voters, const HasRoom& has_room) const {
    const std::size_t fullest = in_fullest_zone(voters);
    if (fullest <= share(voters.size())) return voters;
    Nodes surplus = voters;
    std::erase_if(surplus, [&](NodeId node) { return in_zone_of(node, voters) < fullest; });
    const NodeId from = first_to_drop(id, surplus, voters);
    const NodeId to = best_newcomer(id, voters, voters.size(), has_room);
    // The move evens the zones out only if the new zone has at least two voters fewer.
    if (to == NodeId() || in_zone_of(to, voters) + 2 > fullest) return voters;
    // If one of the remaining voters is down, the joint change would need all the others.
    const bool rest_up = std::ranges::all_of(
        voters, [&](NodeId node) { return node == from || hosts_.at(node).up; });
    return rest_up ? with_replaced(voters, from, to) : voters;
}

Spread::Nodes Spread::next_voters(GroupId id, const Nodes& voters, const HasRoom& has_room) const {
    const auto is_step = [&](const Nodes& next) {
        return next != voters && !gives_up_safety(voters, next);
    };
    const bool has_lost =
        std::ranges::any_of(voters, [this](NodeId node) { return hosts_.at(node).lost(); });
    Nodes repair = repaired(id, voters, has_room);
    if (has_lost && is_step(repair)) return repair;
    if (Nodes next = resized(id, voters, has_room); is_step(next)) return next;
    if (is_step(repair)) return repair;
    if (Nodes next = spread_out(id, voters, has_room); is_step(next)) return next;
    return voters;
}

std::optional<Spread::Move> Spread::move_between(NodeId from, NodeId to,
                                                 const std::vector<GroupId>& shards) const {
    const bool same_zone = hosts_.at(from).zone == hosts_.at(to).zone;
    std::optional<GroupId> best;
    for (const GroupId id : shards) {
        const Nodes& voters = targets_.at(id);
        if (is_among(to, voters)) continue;
        if (!same_zone && in_zone_of(to, voters) >= share(voters.size())) continue;
        // Choose by placement weight, so that a node shares its shards with many other nodes.
        if (!best || placement_weight(id, to) > placement_weight(*best, to)) best = id;
    }
    if (!best) return std::nullopt;
    return Move{*best, with_replaced(targets_.at(*best), from, to)};
}

std::optional<Spread::Move> Spread::next_for_load() const {
    if (zones_pending_) return std::nullopt;
    std::map<NodeId, std::vector<GroupId>> movable;
    for (const GroupId id : at_rest_) {
        const Nodes& voters = targets_.at(id);
        const bool whole = std::ranges::all_of(
            voters, [this](NodeId node) { return hosts_.at(node).up && hosts_.at(node).keeps; });
        if (!whole) continue;
        for (const NodeId node : voters)
            movable[node].push_back(id);
    }
    std::vector<std::pair<std::size_t, NodeId>> by_load;
    for (const auto& [node, host] : hosts_) {
        if (host.active && host.up) by_load.emplace_back(host.load, node);
    }
    std::ranges::sort(by_load);
    for (const auto& [least, to] : by_load) {
        for (auto from = by_load.rbegin(); from->first >= least + 2; ++from) {
            if (auto move = move_between(from->second, to, movable[from->second])) return move;
        }
    }
    return std::nullopt;
}

}  // namespace quorate::cluster
