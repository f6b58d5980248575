#include "cluster/exchange/skipped_parcels.h"

namespace quorate::cluster {

void SkippedParcels::skipped(NodeId from, Time now) {
    const std::lock_guard lock(mutex_);
    skips_.try_emplace(from, Skip{now, now}).first->second.last_fragment = now;
    any_.store(true, std::memory_order_release);
}

void SkippedParcels::fragment_arrived(NodeId from, Time now) {
    const std::lock_guard lock(mutex_);
    if (const auto found = skips_.find(from); found != skips_.end())
        found->second.last_fragment = now;
}

std::vector<NodeId> SkippedParcels::take_due(Time now) {
    const std::lock_guard lock(mutex_);
    std::vector<NodeId> due;
    for (const auto& [node, skip] : skips_) {
        if (now >= skip.last_fragment + kQuiet || now >= skip.first + kDelayMax)
            due.push_back(node);
    }
    for (const NodeId node : due)
        skips_.erase(node);
    any_.store(!skips_.empty(), std::memory_order_release);
    return due;
}

}  // namespace quorate::cluster
