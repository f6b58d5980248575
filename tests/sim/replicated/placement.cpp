#include "tests/sim/replicated/placement.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>
#include <vector>

#include "tests/sim/kernel/named_random.h"

namespace quorate::sim::replicated {
namespace {

// Behind the leader, for a learner that may vote.
constexpr uint64_t kCaughtUp = 20;

}  // namespace

Placement::Placement(Stage& stage, Checkers& checkers, Replicas& replicas)
    : stage_(stage),
      checkers_(checkers),
      replicas_(replicas),
      random_(named_random(stage.plan.seed, "placing")) {}

void Placement::begin() {
    raft::Configuration first;
    for (uint32_t node = 0; node < stage_.plan.replicas; ++node) {
        first.voters.push_back(stage_.allot(node));
        goal_.insert(node);
    }
    for (uint32_t node = 0; node < stage_.plan.replicas; ++node) {
        replicas_[node]->allot(first.voters[node], first);
        replicas_[node]->start();
    }
    if (stage_.plan.change_every_us == 0) return;
    Event change;
    change.kind = EventKind::Change;
    stage_.after(around(random_, stage_.plan.change_every_us), change);
}

uint64_t Placement::present() const {
    uint64_t set = 0;
    for (uint32_t node = 0; node < replicas_.size(); ++node) {
        if (here(node).value() != 0) set |= uint64_t{1} << node;
    }
    return set;
}

// Who takes part on this node. On a disk that nothing was written to it is whoever begins there.
ReplicaId Placement::here(uint32_t node) const {
    if (checkers_.is_lost(node)) return ReplicaId();
    const ReplicaId name = checkers_.name(node);
    return name.value() == 0 ? replicas_[node]->self() : name;
}

// Its name, and what was to become its name, are nobody's any more.
void Placement::retire(uint32_t node) {
    stage_.retire(checkers_.name(node));
    stage_.retire(replicas_[node]->self());
}

bool Placement::enough(uint64_t nodes) const {
    const auto holds = [&](ReplicaId voter) {
        const std::optional<uint32_t> node = stage_.node_of_replica(voter);
        return node && (nodes >> *node & 1) != 0 && here(*node) == voter;
    };
    // One that nobody gave to a disk yet is in force for whoever appended it.
    const auto appended = [&](const auto& replica) {
        return !replica->takes_part() ||
               replica->group().configuration_index() <= checkers_.committed() ||
               replica->group().configuration().quorum(holds);
    };
    return std::ranges::all_of(checkers_.configurations(),
                               [&](const raft::Configuration& one) { return one.quorum(holds); }) &&
           std::ranges::all_of(replicas_, appended);
}

// A bit for each of them whose log is not lost.
uint64_t Placement::nodes_of(const std::vector<ReplicaId>& replicas) const {
    uint64_t nodes = 0;
    for (const ReplicaId replica : replicas) {
        const std::optional<uint32_t> node = stage_.node_of_replica(replica);
        if (node && here(*node) == replica) nodes |= uint64_t{1} << *node;
    }
    return nodes;
}

// Whether it can get the entries of all these logs without a snapshot, from one log after another.
bool Placement::catches_up(uint32_t node, uint64_t logs) const {
    std::vector<uint32_t> reached{node};
    logs &= ~(uint64_t{1} << node);
    for (std::size_t i = 0; i < reached.size(); ++i) {
        for (uint32_t other = 0; other < replicas_.size(); ++other) {
            if ((logs >> other & 1) == 0 || !checkers_.reaches(reached[i], other)) continue;
            logs &= ~(uint64_t{1} << other);
            reached.push_back(other);
        }
    }
    return logs == 0;
}

bool Placement::can_recover(uint64_t nodes, uint64_t damaged) const {
    if (!enough(nodes)) return false;
    const auto has_state = [&](const std::vector<ReplicaId>& voters) {
        const uint64_t logs = nodes_of(voters) & nodes;
        for (uint32_t node = 0; node < replicas_.size(); ++node) {
            if (((logs & ~damaged) >> node & 1) == 0) continue;
            if (replicas_[node]->disk().state_sound() && catches_up(node, logs)) return true;
        }
        return voters.empty();
    };
    const auto both_have = [&](const raft::Configuration& one) {
        return has_state(one.voters) && has_state(one.outgoing);
    };
    const auto appended = [&](const auto& replica) {
        return !replica->takes_part() ||
               replica->group().configuration_index() <= checkers_.committed() ||
               both_have(replica->group().configuration());
    };
    return std::ranges::all_of(checkers_.configurations(), both_have) &&
           std::ranges::all_of(replicas_, appended);
}

bool Placement::may_lose(uint32_t node) const {
    return can_recover(present() & ~(uint64_t{1} << node));
}

bool Placement::may_lose_state(uint32_t node) const {
    return here(node).value() != 0 && can_recover(present(), uint64_t{1} << node);
}

bool Placement::lacks_a_log() const {
    const auto sound = static_cast<std::size_t>(std::popcount(voters()));
    return sound < checkers_.committed_configuration().voters.size();
}

uint64_t Placement::voters() const {
    return nodes_of(checkers_.committed_configuration().voters);
}

Replica* Placement::leader() const {
    Replica& newest = *replicas_[stage_.newest_leader];
    if (!newest.leads() || stage_.asleep(stage_.newest_leader)) return nullptr;
    return &newest;
}

void Placement::tell_known() {
    for (const auto& replica : replicas_) {
        if (replica->running()) replica->group().set_known(stage_.known);
    }
}

void Placement::begin_newcomer(uint32_t node) {
    ++stage_.counts[Count::Newcomers];
    replicas_[node]->allot(stage_.allot(node), checkers_.committed_configuration());
    tell_known();
    replicas_[node]->start();
}

void Placement::stopped(uint32_t node) {
    Replica& replica = *replicas_[node];
    if (!checkers_.is_lost(node)) {
        const std::string invariant = stage_.plan.has_state_faults() ? "R11" : "R5/R6";
        return stage_.violate(invariant +
                              ": a replica with a sound log stops: " + replica.group().failure());
    }
    if (anew_in_life_[node] == replica.life()) return;
    if (!rebuilding_[node]) ++stage_.counts[Count::DamagesNoticed];
    plan_rebuild(node);
}

void Placement::plan_rebuild(uint32_t node) {
    if (std::exchange(rebuilding_[node], true)) return;
    Event rebuild;
    rebuild.kind = EventKind::Rebuild;
    rebuild.node = static_cast<uint8_t>(node);
    stage_.after(around(random_, stage_.plan.rebuild_us), rebuild);
}

void Placement::empty_disk(uint32_t node) {
    ++stage_.counts[Count::DisksReplaced];
    retire(node);
    replicas_[node]->replace_disk();
    plan_rebuild(node);
}

void Placement::rebuild(uint32_t node) {
    rebuilding_[node] = false;
    Replica& replica = *replicas_[node];
    const bool empty = replica.self().value() == 0;
    if (over_ || (!empty && !checkers_.is_lost(node))) return;
    if (checkers_.committed_configuration().voters.empty()) return plan_rebuild(node);
    retire(node);
    if (!empty && replica.running() && !replica.takes_part() && random_.chance(1, 2)) {
        ++stage_.counts[Count::BegunAnew];
        anew_in_life_[node] = replica.life();
        const ReplicaId self = stage_.allot(node);
        tell_known();
        replica.rejoin(self, checkers_.committed_configuration());
        return;
    }
    if (!empty) replica.replace_disk();
    begin_newcomer(node);
}

// Those that no configuration in force has, and none is to have.
void Placement::retire_unneeded() {
    const std::vector<raft::Configuration> configurations = checkers_.configurations();
    for (uint32_t node = 0; node < replicas_.size(); ++node) {
        Replica& replica = *replicas_[node];
        if (goal_.contains(node) || replica.self().value() == 0 || rebuilding_[node]) continue;
        const auto has = [&](const raft::Configuration& one) {
            return one.contains(replica.self()) || one.contains(checkers_.name(node));
        };
        if (std::ranges::any_of(configurations, has) || !random_.chance(1, 3)) continue;
        ++stage_.counts[Count::ReplicasRemoved];
        retire(node);
        replica.replace_disk();
        tell_known();
    }
}

// One, three or five of the nodes; most times by adding or replacing as few as that needs.
void Placement::choose_goal() {
    const auto nodes = static_cast<uint32_t>(replicas_.size());
    const auto any = [&] { return static_cast<uint32_t>(random_.below(nodes)); };
    if (random_.chance(1, 2) && goal_.size() < nodes) {
        // Replace one.
        auto leaves = goal_.begin();
        std::advance(leaves, static_cast<std::ptrdiff_t>(random_.below(goal_.size())));
        const uint32_t left = *leaves;
        goal_.erase(leaves);
        for (uint32_t joins = left; joins == left || !goal_.insert(joins).second;)
            joins = any();
        return;
    }
    std::size_t size = one_of<std::size_t>(random_, {1, 3, 3, 5});
    if (size > nodes) size = std::min(3U, nodes);
    while (goal_.size() < size)
        goal_.insert(any());
    while (goal_.size() > size)
        goal_.erase(any());
}

bool Placement::ready_to_vote(const Replica& leads, const raft::Configuration& now) const {
    const auto& group = const_cast<Replica&>(leads).group();
    return std::ranges::all_of(goal_, [&](uint32_t node) {
        Replica& replica = *replicas_[node];
        if (!replica.sound() || checkers_.is_lost(node) || !now.contains(replica.self()))
            return false;
        return replica.group().applied().value() + kCaughtUp >= group.applied().value();
    });
}

void Placement::ask(Replica& leads, const raft::Configuration& target) {
    if (!leads.group().change(target).ok()) return;
    ++stage_.counts[Count::ChangesBegun];
    leads.wake();
}

void Placement::change() {
    if (over_) return;
    Event again;
    again.kind = EventKind::Change;
    stage_.after(around(random_, stage_.plan.change_every_us), again);
    Replica* const leads = leader();
    if (leads == nullptr) return;
    const raft::Configuration now = leads->group().configuration();
    if (now.joint()) return;
    retire_unneeded();
    raft::Configuration voting;
    raft::Configuration learning = now;
    for (const uint32_t node : goal_) {
        Replica& replica = *replicas_[node];
        if (replica.self().value() == 0 && !rebuilding_[node]) begin_newcomer(node);
        if (replica.self().value() == 0) return;
        voting.voters.push_back(replica.self());
        if (!now.contains(replica.self())) learning.learners.push_back(replica.self());
    }
    // A newcomer's first writes may have ended the process of a replica that leads.
    if (leader() != leads) return;
    std::ranges::sort(voting.voters);
    std::ranges::sort(learning.learners);
    if (now == voting) return choose_goal();
    if (learning != now) return ask(*leads, learning);
    if (ready_to_vote(*leads, now)) ask(*leads, voting);
}

}  // namespace quorate::sim::replicated
