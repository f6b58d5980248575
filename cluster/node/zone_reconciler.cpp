#include "cluster/node/zone_reconciler.h"

#include <utility>

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kSetZoneEvery{2};

}  // namespace

ZoneReconciler::ZoneReconciler(std::string zone, MetaAsker& asker, const Log& log)
    : zone_(std::move(zone)), asker_(asker), log_(log) {}

void ZoneReconciler::step(const MetaState& meta, NodeId self, std::chrono::nanoseconds now) {
    const MetaNode* node = meta.node(self);
    if (node == nullptr || node->state == NodeState::Gone) return;
    if (zone_.empty() || node->zone == zone_) return;
    if (now < next_attempt_) return;
    next_attempt_ = now + kSetZoneEvery;
    asker_.ask(SetZone{self, zone_}, kSetZoneEvery,
               [log = log_, from = node->zone, to = zone_](const Result<MetaAnswer>& answer) {
                   if (!answer.ok() || answer->code != MetaCode::Applied) return;
                   log.info({"node_zone_changed", "recorded the node's zone"},
                            {{"from", from}, {"to", to}});
               });
}

}  // namespace quorate::cluster
