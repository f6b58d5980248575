#include "cluster/control/planner.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "cluster/control/placement.h"
#include "cluster/control/spread.h"
#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

using Nodes = std::vector<NodeId>;

bool has(const Nodes& nodes, NodeId node) {
    return std::ranges::find(nodes, node) != nodes.end();
}

Nodes nodes_of(const std::vector<ReplicaId>& replicas) {
    Nodes out;
    for (const ReplicaId replica : replicas) {
        if (!has(out, node_of(replica))) out.push_back(node_of(replica));
    }
    return out;
}

std::size_t dropped(const Nodes& base, const Nodes& next) {
    return static_cast<std::size_t>(
        std::ranges::count_if(base, [&](NodeId node) { return !has(next, node); }));
}

// How many voters a target may leave out.
std::size_t minority(const Nodes& base) {
    return (base.size() - 1) / 2;
}

bool everywhere(GroupId id) {
    return !shard_of_group(id).has_value();
}

// To the learners of `meta`. Who may come to lead `wildcards` must hear what is wanted of it, or
// that group would stay as it is for ever.
void add_voters_of_wildcards(const MetaState& state, const Nodes& voters, Nodes& learners) {
    const MetaGroup& wildcards = *state.group(kWildcardsGroup);
    for (const auto& [id, node] : state.nodes()) {
        const bool votes = has(nodes_of(wildcards.voters), id) ||
                           wildcards.configured.votes(wildcards.configured_on(id));
        if (votes && !has(voters, id) && !has(learners, id)) learners.push_back(id);
    }
    std::ranges::sort(learners);
}

}  // namespace

void Planner::begin() {
    down_since_.clear();
    zones_.clear();
}

void Planner::note_down(const MetaState& state, std::chrono::nanoseconds now) {
    for (const auto& [id, node] : state.nodes()) {
        if (node.up()) {
            down_since_.erase(id);
        } else {
            down_since_.try_emplace(id, now);
        }
    }
    std::erase_if(down_since_, [&](const auto& each) { return state.node(each.first) == nullptr; });
}

void Planner::note_zones(const MetaState& state, std::chrono::nanoseconds now) {
    std::map<NodeId, std::string> zones;
    for (const auto& [id, node] : state.nodes()) {
        if (node.stays()) zones.emplace(id, node.zone);
    }
    if (zones != zones_) zones_since_ = now;
    zones_ = std::move(zones);
}

bool Planner::zones_pending() const {
    const auto lacks_zone = [](const auto& each) { return each.second.empty(); };
    return now_ < zones_since_ + options_.zones_within && std::ranges::any_of(zones_, lacks_zone) &&
           !std::ranges::all_of(zones_, lacks_zone);
}

bool Planner::dead(NodeId id) const {
    const auto down = down_since_.find(id);
    return down != down_since_.end() && down->second + options_.replace_after <= now_;
}

bool Planner::keeps(NodeId id) const {
    const MetaNode* node = state_->node(id);
    return node != nullptr && node->stays() && !dead(id);
}

Planner::Nodes Planner::learners_everywhere(const Nodes& voters) const {
    Nodes out;
    for (const auto& [id, node] : state_->nodes()) {
        if (has(voters, id) || node.state == NodeState::Gone) continue;
        if (node.stays() || holds_shard(id)) out.push_back(id);
    }
    return out;
}

bool Planner::holds_shard(NodeId id) const {
    return std::ranges::any_of(state_->groups(), [id](const auto& entry) {
        if (everywhere(entry.first)) return false;
        const MetaGroup& group = entry.second;
        return group.target_on(id).value() != 0 || group.configured_on(id).value() != 0;
    });
}

bool Planner::is_quick(GroupId id, const MetaGroup& group) const {
    const auto lost = [this](ReplicaId replica) {
        const MetaNode& node = *state_->node(node_of(replica));
        // Until its successor runs, all these moves would go to other nodes.
        const MetaNode* successor = state_->node(node.replaced_by);
        return !keeps(node_of(replica)) && !node.up() && (successor == nullptr || successor->up());
    };
    return is_small_ && !everywhere(id) && std::ranges::any_of(group.configured.voters, lost) &&
           is_small_(id);
}

bool Planner::can_move(const MetaGroup& group) const {
    return group.configured.quorum([&](ReplicaId replica) {
        const NodeId node = node_of(replica);
        return state_->node(node)->up() && group.configured_on(node) == replica;  // and is not void
    });
}

Planner::Traffic& Planner::traffic_of(GroupId id) {
    return quick_.contains(id) ? quick_traffic_ : traffic_;
}

bool Planner::has_room(GroupId id, NodeId node) const {
    const bool quick = quick_.contains(id);
    const std::map<NodeId, uint32_t>& to = (quick ? quick_traffic_ : traffic_).to;
    const auto moves = to.find(node);
    return moves == to.end() || moves->second < (quick ? options_.quick_moves_per_node_max
                                                       : options_.moves_per_node_max);
}

// It waits for a newcomer that will not come; or a change that was under way when the target was
// made has ended since, and the target would drop a majority of what it came to.
bool Planner::stuck(const MetaGroup& group) const {
    const Nodes base = nodes_of(group.configured.voters);
    const bool in_vain = std::ranges::any_of(group.voters, [&](ReplicaId replica) {
        const NodeId node = node_of(replica);
        // A voter that is leaving still rebuilds its replica. Spread may keep it for another step,
        // and would choose other newcomers each time that it is asked.
        const bool rebuilds = has(base, node) && state_->node(node)->up();
        return !group.configured.votes(replica) && !keeps(node) && !rebuilds;
    });
    const bool too_many = dropped(base, nodes_of(group.voters)) > minority(base);
    if (spread_->unsafe_in_vain(base, nodes_of(group.voters))) return true;
    return in_vain || (too_many && group.voters.size() > 1);
}

void Planner::count_moves() {
    traffic_ = quick_traffic_ = Traffic{};
    quick_.clear();
    for (const auto& [id, group] : state_->groups()) {
        if (!can_move(group)) continue;
        if (is_quick(id, group)) quick_.insert(id);
        const raft::Configuration target = group.target();
        if (target.voters == group.configured.voters && !group.configured.joint()) continue;
        Traffic& traffic = traffic_of(id);
        ++traffic.moves;
        for (const ReplicaId replica : target.voters) {
            if (!group.configured.votes(replica)) ++traffic.to[node_of(replica)];
        }
    }
}

void Planner::draft_voters(GroupId id, const MetaGroup& group, bool repairs) {
    const bool moving = group.target().voters != group.configured.voters;
    if (group.configured.joint() || (moving && !stuck(group))) return;
    if (!moving && !everywhere(id) && !can_move(group)) return;
    const Nodes base = nodes_of(group.configured.voters);
    const bool lacks = !std::ranges::all_of(base, [this](NodeId node) { return keeps(node); });
    if (lacks != repairs) return;
    const Nodes next =
        spread_->next_voters(id, base, [&](NodeId node) { return has_room(id, node); });
    if (!std::ranges::is_permutation(next, base)) {
        if (!draft_move(id, next, moving)) postponed_ = true;
    } else if (moving) {
        drafts_[id].voters = base;  // back: what it was waiting for will not come
        spread_->place(id, base);
    }
}

bool Planner::draft_move(GroupId id, const Nodes& next, bool moving) {
    const Nodes base = nodes_of(state_->group(id)->configured.voters);
    Nodes fresh = next;
    std::erase_if(fresh, [&](NodeId node) { return has(base, node); });
    const bool room = std::ranges::all_of(fresh, [&](NodeId node) { return has_room(id, node); });
    const bool exempt = moving || everywhere(id);
    Traffic& traffic = traffic_of(id);
    const uint32_t most = quick_.contains(id) ? options_.quick_moves_max : options_.moves_max;
    if (!exempt && (!room || traffic.moves >= most)) return false;
    if (!moving) ++traffic.moves;
    for (const NodeId node : fresh)
        ++traffic.to[node];
    drafts_[id].voters = next;
    spread_->place(id, next);
    return true;
}

// Last, because the other moves change the loads too.
void Planner::draft_for_load() {
    while (!postponed_) {
        const std::optional<Spread::Move> move = spread_->next_for_load();
        if (!move) return;
        postponed_ = !draft_move(move->group, move->voters, false);
    }
}

void Planner::draft_all_voters() {
    Spread::Absent absent;
    for (const auto& [id, since] : down_since_) {
        if (dead(id)) absent.dead.insert(id);
        if (since + 2 * options_.replace_after <= now_) absent.overdue.insert(id);
    }
    Spread spread(*state_, absent, zones_pending());
    spread_ = &spread;
    postponed_ = false;
    for (const auto& [id, group] : state_->groups())
        draft_voters(id, group, true);
    for (const auto& [id, group] : state_->groups()) {
        if (drafts_[id].voters.empty()) draft_voters(id, group, false);
    }
    draft_for_load();
    for (const auto& [id, group] : state_->groups()) {
        if (drafts_[id].voters.empty()) drafts_[id].voters = nodes_of(group.voters);
    }
    spread_ = nullptr;
}

void Planner::draft_leaders() {
    Nodes may_lead;
    for (const auto& [id, node] : state_->nodes()) {
        if (keeps(id)) may_lead.push_back(id);
    }
    std::vector<LedGroup> led;
    bool settled = true;
    bool moving = false;
    for (const auto& [id, group] : state_->groups()) {
        if (everywhere(id)) continue;
        settled = settled && group.settled();
        moving = moving || !std::ranges::is_permutation(drafts_[id].voters, nodes_of(group.voters));
        led.push_back({id, drafts_[id].voters, node_of(group.voters.front())});
    }
    balance_leaders(led, may_lead);
    // This happens once after the nodes or replicas have changed, and not while replicas move.
    // Doing it all the time would undo a transfer that an operator has asked for.
    if (moving || spread_for_ != may_lead) spread_for_.clear();
    if (spread_for_.empty() && settled && !moving && options_.workers > 1) {
        spread_over_workers(led, may_lead, options_.workers);
        const auto stays = [this](const LedGroup& each) {
            return each.leader == node_of(state_->group(each.group)->voters.front());
        };
        if (std::ranges::all_of(led, stays)) spread_for_ = may_lead;
    }
    for (const LedGroup& each : led) {
        Nodes& voters = drafts_[each.group].voters;
        const auto leader = std::ranges::find(voters, each.leader);
        std::rotate(voters.begin(), leader, leader + 1);
    }
}

std::vector<MetaCommandBody> Planner::plan(const MetaState& state, std::chrono::nanoseconds now) {
    state_ = &state;
    now_ = now;
    note_down(state, now);
    note_zones(state, now);
    drafts_.clear();
    count_moves();
    draft_all_voters();
    draft_leaders();
    std::vector<MetaCommandBody> out;
    for (const auto& [id, node] : state.nodes()) {
        if (node.state == NodeState::Leaving && !state.holds(id)) out.emplace_back(NodeGone{id});
    }
    for (auto& [id, draft] : drafts_) {
        const MetaGroup& group = *state.group(id);
        if (everywhere(id)) draft.learners = learners_everywhere(draft.voters);
        if (id == kMetaGroup) add_voters_of_wildcards(state, draft.voters, draft.learners);
        if (draft.voters == nodes_of(group.voters) && draft.learners == nodes_of(group.learners)) {
            continue;
        }
        if (out.size() >= options_.commands_max) break;
        out.emplace_back(PlaceGroup{id, group.version, draft.voters, draft.learners});
    }
    state_ = nullptr;
    return out;
}

}  // namespace quorate::cluster
