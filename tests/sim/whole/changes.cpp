#include "tests/sim/whole/changes.h"

#include <algorithm>

#include <fmt/format.h>

namespace quorate::sim::whole {

using cluster::NodeState;

Changes::Changes(Stage& stage, Sites& sites)
    : stage_(stage),
      sites_(sites),
      random_(stage.random("operator")),
      wanted_(stage.plan.changes),
      newcomer_(stage.plan.founders()) {
    choose();
    if (!wanted_.empty()) stage_.after(around(random_, 4 * kSecond_us), [this] { step(); });
}

void Changes::request(Change change, uint32_t node) {
    chosen_ = node;
    wanted_.push_back(change);
    if (wanted_.size() == 1) step();
}

std::string Changes::unfinished() const {
    if (wanted_.empty()) return "";
    if (made_ < wanted_.size())
        return fmt::format("change {} of kind {} at node {} is not made; ", made_ + 1,
                           static_cast<int>(wanted_[made_]), chosen_ + 1);
    const auto group = moving();
    return group ? fmt::format("group {} moves; ", group->value()) : "";
}

void Changes::choose() {
    chosen_ = stage_.present_from(static_cast<uint32_t>(random_.below(newcomer_)));
    drained_ = false;
}

void Changes::step() {
    stage_.after(around(random_, 3 * kTick_us), [this] { step(); });
    for (const auto& site : sites_) {
        if (site->process() != nullptr && site->process()->meta().applied > meta_.applied)
            meta_ = site->process()->meta();
    }
    if (meta_.state == nullptr || meta_.state->cluster_id() == 0) return;
    if (made_ == wanted_.size() || !make(wanted_[made_])) return;
    // In the order of Change.
    constexpr Count kMade[] = {Count::Joined, Count::Drained, Count::Decommissioned,
                               Count::Replaced};
    const Count count = kMade[static_cast<std::size_t>(wanted_[made_++])];
    ++stage_.counts[count];
    stage_.note(fmt::format("{}: chosen {}, newest {}", to_string(count), chosen_ + 1, newcomer_));
    choose();
}

bool Changes::make(Change change) {
    switch (change) {
        case Change::Join:
            return join(fmt::format("node-{}", newcomer_ + 1));
        case Change::Drain:
            return drain();
        case Change::Decommission:
            return decommission();
        case Change::Replace:
            return replace();
    }
    return false;
}

bool Changes::join(const std::string& name) {
    const cluster::Admission admission = cluster::admission_of(*meta_.state, NodeId(newcomer_ + 1));
    if (admission.replica == ReplicaId()) {
        ask(cluster::JoinNode{name, fmt::format("node-{}:7400", newcomer_ + 1)});
        return false;
    }
    sites_[newcomer_++]->join(admission);
    return true;
}

// And back again, once it leads nothing.
bool Changes::drain() {
    const bool draining = meta_.state->node(chosen())->state == NodeState::Draining;
    if (drained_) {
        if (draining) ask(cluster::UndrainNode{chosen()});
        return !draining;
    }
    if (!draining) ask(cluster::DrainNode{chosen(), ""});
    Process* process = sites_[chosen_]->process();
    drained_ = draining && process != nullptr &&
               std::ranges::none_of(meta_.state->groups(),
                                    [&](const auto& each) { return process->leads(each.first); });
    return false;
}

bool Changes::decommission() {
    const cluster::MetaNode& node = *meta_.state->node(chosen());
    if (node.stays()) ask(cluster::DecommissionNode{chosen(), "", false});
    if (node.state != NodeState::Gone) return false;
    sites_[chosen_]->remove();
    return true;
}

bool Changes::replace() {
    if (stage_.present(chosen_)) {
        if (!moving()) sites_[chosen_]->remove();
        return false;
    }
    return join(meta_.state->node(chosen())->name);
}

std::optional<GroupId> Changes::moving() const {
    for (const auto& [id, group] : meta_.state->groups()) {
        bool there = group.settled();
        group.configured.for_each([&](ReplicaId replica) {
            there = there && stage_.present(cluster::node_of(replica).value() - 1);
        });
        if (!there) return id;
    }
    return std::nullopt;
}

void Changes::ask(const cluster::MetaCommandBody& body) {
    std::string command;
    cluster::encode_meta_command(command, made_ + 1, body);
    for (uint32_t node = 0; node < sites_.size(); ++node) {
        Process* process = sites_[node]->process();
        if (process != nullptr && !stage_.asleep(node) && process->leads(cluster::kMetaGroup))
            process->propose_to_meta(command);
    }
}

}  // namespace quorate::sim::whole
