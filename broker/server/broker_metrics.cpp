// What the broker looks up when it is scraped.
#include <algorithm>
#include <utility>

#include "broker/frontend/front_end_metrics.h"
#include "broker/server/broker.h"
#include "cluster/link/transport.h"

namespace quorate::broker {

std::string Broker::metrics_page() {
    const std::string named = serving_.load() ? figures_.scrape(*cluster_, listener_groups_) : "";
    return metrics_text_->page() + named;
}

void Broker::refresh_drain(MetricsShard& shard) const {
    using enum DrainLabel;
    const cluster::NodeWish wish = cluster_->wish();
    DrainLabel state = wish == cluster::NodeWish::Drain ? Draining : Leaving;
    if (wish == cluster::NodeWish::Serve) state = Serving;
    if (status_.draining.load()) state = Stopping;
    for (const DrainLabel each : {Serving, Draining, Leaving, Stopping})
        shard.set<Metric::DrainState>(each, each == state ? 1 : 0);
    const uint64_t led = metrics_.value<Metric::RaftGroups>(RaftRoleLabel::Leader);
    shard.set<Metric::DrainLeaders>(state == Serving ? 0 : led);
    shard.set<Metric::DrainSessions>(state == Serving ? 0 : clients());
}

void Broker::refresh_metrics(MetricsShard& shard) {
    if (!serving_.load()) return;  // its parts are still being made
    const cluster::ClusterCounts counts = cluster_->counts();
    const uint64_t offline = counts.shards.sessions - counts.shards.attached;
    shard.set<Metric::Sessions>(SessionStateLabel::Connected, counts.shards.attached);
    shard.set<Metric::Sessions>(SessionStateLabel::Offline, offline);
    shard.set<Metric::Subscriptions>(counts.shards.subscriptions + counts.filters);
    shard.set<Metric::SharedGroups>(counts.shards.groups);
    shard.set<Metric::WillsPending>(counts.shards.wills_pending);
    shard.set<Metric::QueuedMessages>(counts.shards.queued_messages);
    shard.set<Metric::QueuedBytes>(counts.shards.queued_bytes);
    shard.set<Metric::OldestQueued>(counts.shards.oldest_queued_s * std::nano::den);
    shard.set<Metric::OldestOffline>(counts.shards.oldest_offline_s * std::nano::den);
    shard.set<Metric::PacingQueues>(counts.shards.pacing_queues);
    shard.set<Metric::QueueBudgetUsed>(BudgetLabel::Disk, counts.queue_disk_used);
    shard.set<Metric::QueueBudgetLimit>(BudgetLabel::Disk, counts.queue_disk_limit);
    shard.set<Metric::QueueBudgetUsed>(BudgetLabel::Index, counts.queue_index_used);
    shard.set<Metric::QueueBudgetLimit>(BudgetLabel::Index, counts.queue_index_limit);
    shard.set<Metric::QueueBudgetUsed>(BudgetLabel::Memory, status_.queue_memory.queued.load() +
                                                                status_.queue_memory.bursts.load());
    shard.set<Metric::RetainedMessages>(counts.shards.retained);
    shard.set<Metric::RetainedBytes>(counts.shards.retained_bytes);
    shard.set<Metric::Routes>(RouteKindLabel::Exact, counts.shards.routes);
    shard.set<Metric::Routes>(RouteKindLabel::Wildcard,
                              counts.filters - std::min(counts.filters, counts.shards.routes));
    reported_listeners_.resize(listener_groups_.size());
    for (std::size_t i = 0; i < listener_groups_.size(); ++i) {
        report_listener_counts(shard, listener_groups_[i]->counts(), reported_listeners_[i]);
    }
    report_shard_counters(shard, counts.counters, reported_);
    const uint64_t denied = will_rights_.denied();
    shard.add<Metric::Acl>(AclResult::WillDenied,
                           denied - std::exchange(reported_wills_denied_, denied));
    shard.set<Metric::UnreadBytes>(counts.unread_bytes);
    shard.set<Metric::MemoryUsed>(MemoryLabel::Mail, counts.unread_bytes);
    shard.set<Metric::MemoryUsed>(MemoryLabel::Output, metrics_.total(Metric::OutputBuffered));
    shard.set<Metric::MemoryUsed>(MemoryLabel::Links, metrics_.total(Metric::LinkQueueBytes) +
                                                          metrics_.total(Metric::LinkUnread));
    refresh_drain(shard);
    const auto more = [](uint64_t now, uint64_t& last) { return now - std::exchange(last, now); };
    const auto drop = [&](auto why, uint64_t n) { shard.add<Metric::PublishDropped>(why, n); };
    drop(DropReason::ThreadBusy, more(counts.unread_dropped, reported_unread_dropped_));
    drop(DropReason::LeaderChange, more(counts.leader_change_dropped, reported_leader_change_));
    drop(DropReason::Refused, more(counts.publishes_cut_off, reported_cut_off_));
    shard.add<Metric::Throttled>(LimitLabel::Retained, more(counts.not_retained, not_retained_));
    shard.add<Metric::Throttled>(LimitLabel::Disk, more(counts.disk_refusals, disk_refusals_));
    shard.add<Metric::LinkFull>(TrafficClass::Publishes,
                                more(counts.link_dropped, reported_link_dropped_));
    shard.add<Metric::TlsHandshakeFailures>(TlsFailure::Protocol, link::take_failed_handshakes());
    shard.add<Metric::LinkStrange>(more(counts.link_strange, reported_link_strange_));
    if (const auto shown = certificates(); !shown.empty()) {
        // "For ever" is the year 9999 (RFC 5280 §4.1.2.5), which nanoseconds do not reach.
        constexpr auto kLast =
            std::chrono::floor<std::chrono::seconds>(std::chrono::nanoseconds::max());
        const auto first = std::ranges::min_element(shown, {}, &CertificateFacts::not_after);
        const std::chrono::nanoseconds end =
            std::clamp(first->not_after, std::chrono::seconds(1), kLast);
        shard.set<Metric::CertificateExpiry>(static_cast<uint64_t>(end.count()));
    }
    shard.set<Metric::OverloadLevel>(status_.overload.load());
    shard.set<Metric::Ready>(readiness().ready ? 1 : 0);
    shard.set<Metric::MemoryLimit>(memory_limit_.load());
    uint64_t connections = 0;
    for (const auto& group : listener_groups_)
        connections += group->connections_max();
    shard.set<Metric::ConnectionLimit>(connections);
    shard.set<Metric::QueueDepth>(StageLabel::Loop, counts.loop_parcels);
    if (audit_ != nullptr) report_audit_counts(shard, audit_->counts());
    if (hook_ != nullptr) shard.set<Metric::AuthHookFailing>(hook_->failing() ? 1 : 0);
}

}  // namespace quorate::broker
