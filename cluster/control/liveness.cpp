#include "cluster/control/liveness.h"

#include <algorithm>

namespace quorate::cluster {

namespace {

constexpr std::chrono::nanoseconds kFirstRequest = std::chrono::milliseconds(700);

bool is_down(const TableGranter::Report& report, const NodeContact& contact,
             const LivenessTimes& times, std::chrono::nanoseconds first_request) {
    const bool long_silent = report.silent && contact.known_for >= times.silent;
    if (!contact.heard) return long_silent;
    if (contact.closed && contact.ago >= times.gone && contact.witness != Fitness::Fit) return true;
    // Who has not asked this leader yet may have a lease of the one before.
    const bool asks =
        report.unheard < (report.incarnation == Incarnation() ? first_request : times.missed);
    // A witness that is leaving says that, and nothing of whom it hears.
    if (!asks && contact.ago >= times.missed && contact.witness == Fitness::Unfit) return true;
    if (long_silent && contact.ago >= times.silent) return true;
    return report.unheard >= times.stuck && contact.known_for >= times.stuck;
}

}  // namespace

std::vector<IncarnationDown> incarnations_down(const MetaState& meta,
                                               std::span<const TableGranter::Report> reports,
                                               const ContactOf& contact_of,
                                               const LivenessTimes& times) {
    // Two nodes that this leader misses may hold a shard's quorum and serve it under the leases of
    // the leader before. That shard would not hear of the end, and accept what they publish.
    const auto missing = [&](const TableGranter::Report& report) {
        const MetaNode* node = meta.node(report.node);
        return node != nullptr && node->up() && report.incarnation == Incarnation() &&
               !contact_of(report.node, node->running).closed;
    };
    const std::chrono::nanoseconds first_request =
        std::ranges::count_if(reports, missing) > 1 ? times.missed : kFirstRequest;
    std::vector<IncarnationDown> out;
    for (const TableGranter::Report& report : reports) {
        const MetaNode* node = meta.node(report.node);
        if (node == nullptr || !node->up()) continue;
        // What the granter heard is older than the node's last start at worst: 0 for never heard.
        if (report.incarnation > node->running) continue;
        if (is_down(report, contact_of(report.node, node->running), times, first_request)) {
            out.push_back({node->running});
        }
    }
    return out;
}

NodeStanding NodeView::at(Time now, const TableView& meta, const TableView& wildcards) const {
    if (meta.fenced || wildcards.fenced) return NodeStanding::Fenced;
    if (!last_contact_ || *last_contact_ + silence_max_ <= now) return NodeStanding::Minority;
    const bool lags = meta.suspended || wildcards.suspended;
    if (lags || !meta.valid || !wildcards.valid) return NodeStanding::Suspended;
    return NodeStanding::Serving;
}

}  // namespace quorate::cluster
