#include "cluster/node/name_reconciler.h"

#include <utility>

#include "cluster/node/names.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kRenameEvery{2};

}  // namespace

NameReconciler::NameReconciler(std::string name, std::optional<link::LinkTlsFiles> tls,
                               MetaAsker& asker, const Log& log)
    : name_(std::move(name)), tls_(std::move(tls)), asker_(asker), log_(log) {}

bool NameReconciler::pending(const MetaState& meta, NodeId self) const {
    const MetaNode* node = meta.node(self);
    return node != nullptr && node->stays() && node->name != name_ && !name_.empty() &&
           obstacle_.load() == Obstacle::None;
}

NameReconciler::Obstacle NameReconciler::obstacle_in(const MetaState& meta, NodeId self) const {
    if (meta.node_named(name_) != NodeId()) return Obstacle::NameTaken;
    // If the certificate lacks the new name, the other nodes would refuse this node's new links.
    if (tls_ && !link::certificate_names(*tls_, link_cluster_id(meta.cluster_id()), self, name_))
        return Obstacle::Certificate;
    return Obstacle::None;
}

void NameReconciler::report(Obstacle obstacle, const std::string& recorded) const {
    switch (obstacle) {
        case Obstacle::None:
            return;
        case Obstacle::Certificate:
            return log_.warn(
                {"node_rename_certificate_mismatch",
                 "cannot rename this node: cluster.tls.cert is not issued for the new node.name"},
                {{"recorded", recorded}, {"configured", name_}});
        case Obstacle::NameTaken:
            return log_.warn(
                {"node_rename_conflict",
                 "cannot rename this node: another member already uses the new node.name"},
                {{"recorded", recorded}, {"configured", name_}});
    }
}

void NameReconciler::step(const MetaState& meta, NodeId self, std::chrono::nanoseconds now) {
    const MetaNode* node = meta.node(self);
    if (node == nullptr || !node->stays() || node->name == name_ || name_.empty()) return;
    if (now < next_attempt_) return;
    next_attempt_ = now + kRenameEvery;
    const Obstacle obstacle = obstacle_in(meta, self);
    if (obstacle_.exchange(obstacle) != obstacle) report(obstacle, node->name);
    if (obstacle != Obstacle::None) return;
    asker_.ask(RenameNode{self, name_}, kRenameEvery,
               [log = log_, from = node->name, to = name_](const Result<MetaAnswer>& answer) {
                   if (answer.ok() && answer->code == MetaCode::Applied)
                       log.info({"node_renamed", "node renamed"}, {{"from", from}, {"to", to}});
               });
}

}  // namespace quorate::cluster
