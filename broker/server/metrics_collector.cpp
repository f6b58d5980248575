#include "broker/server/metrics_collector.h"

#include <algorithm>
#include <utility>

#include "broker/frontend/front_end_metrics.h"
#include "broker/metrics/memory_watch.h"
#include "cluster/link/transport.h"

namespace quorate::broker {
namespace {

void report_expiry(MetricsShard& shard, const std::vector<CertificateFacts>& shown) {
    // "For ever" is the year 9999 (RFC 5280 §4.1.2.5), which nanoseconds do not reach.
    constexpr auto kLast =
        std::chrono::floor<std::chrono::seconds>(std::chrono::nanoseconds::max());
    const auto now = std::chrono::floor<std::chrono::seconds>(SystemClock().wall());
    uint64_t certificate = 0;
    uint64_t list = 0;
    bool overdue = false;
    pem::Ending ending = pem::Ending::No;
    for (const CertificateFacts& each : shown) {
        const std::chrono::nanoseconds end =
            std::clamp(each.period.not_after, std::chrono::seconds(1), kLast);
        uint64_t& first = each.revocation_list ? list : certificate;
        first = std::min(first == 0 ? UINT64_MAX : first, static_cast<uint64_t>(end.count()));
        overdue = overdue || (each.revocation_list && each.overdue(now));
        if (each.revocation_list) continue;
        ending = std::max(ending, pem::ending_of(each.period.not_after - now,
                                                 pem::expiry_bounds(each.period.lifetime())));
    }
    shard.set<Metric::CertificateEnding>(static_cast<uint64_t>(ending));
    shard.set<Metric::CertificateExpiry>(certificate);
    shard.set<Metric::CrlExpiry>(list);
    shard.set<Metric::CrlEnding>(overdue ? 1 : 0);
}

void set_shared_group_metrics(const cluster::ShardCounts& counts, MetricsShard& shard) {
    shard.set<Metric::SharedGroups>(counts.groups);
    shard.set<Metric::SharedGroupsSpread>(counts.spread_groups);
    shard.set<Metric::SharedGroupParts>(counts.group_parts);
    shard.set<Metric::SharedQueued>(counts.group_messages);
}

void set_pending_metrics(const cluster::ShardCounts& counts, MetricsShard& shard) {
    shard.set<Metric::WillsPending>(counts.wills_pending);
    shard.set<Metric::ClientEventsPending>(counts.events_pending);
    shard.set<Metric::DeviceCommandsOpen>(counts.device_commands_open);
    shard.set<Metric::DelayedWaiting>(counts.delayed);
}

void report_drops_and_refusals(const cluster::ClusterCounts& counts,
                               const cluster::ClusterCounts& last, MetricsShard& shard) {
    using Counts = cluster::ClusterCounts;
    const auto rise = [&](uint64_t Counts::*count) { return counts.*count - last.*count; };
    const auto drop = [&](auto why, uint64_t n) { shard.add<Metric::PublishDropped>(why, n); };
    const auto refuse = [&](auto why, uint64_t n) { shard.add<Metric::PublishRefused>(why, n); };
    drop(DropReason::ThreadBusy, rise(&Counts::unread_dropped));
    drop(DropReason::LeaderChange, rise(&Counts::leader_change_dropped));
    refuse(RefusalReason::MatchLimit, rise(&Counts::publishes_cut_off));
    // The publisher of a retained QoS 0 message is not told that its value was not stored.
    const uint64_t untold = rise(&Counts::not_retained_qos0);
    drop(DropReason::DiskFull, untold);
    refuse(RefusalReason::DiskFull, std::max(rise(&Counts::disk_refusals), untold) - untold);
}

}  // namespace

void MetricsCollector::open(cluster::Cluster& cluster, const CredentialStore& credentials) {
    cluster_ = &cluster;
    credentials_ = &credentials;
    sys_publisher_.emplace(node_, parts_.loops, cluster);
    node_.status.want_sys_values = [this] { sys_publisher_->want_values(); };
}

void MetricsCollector::supervise() {
    node_.figures.look(*cluster_, node_.clock.now());
    if (const WorkPool* passwords = credentials_->passwords())
        node_.own_metrics.set<Metric::QueueDepth>(StageLabel::Pool, passwords->waiting());
    sample_peaks();
    node_.status.traces.supervise();
    const bool sys_enabled = node_.config.mqtt.sys_interval != kNever && node_.config.mqtt.retain;
    sys_publisher_->supervise(sys_enabled);
    if (!sys_enabled) return;
    sample_loads();
    if (sys_publisher_->has_values_to_clear() && parts_.health.readiness().ready)
        sys_publisher_->clear_stored_values();
}

void MetricsCollector::sample_peaks() {
    connections_peak_ = std::max(connections_peak_, node_.metrics.total(Metric::Connections));
    memory_peak_ = std::max(memory_peak_, resident_bytes());
    node_.own_metrics.set<Metric::ConnectionsPeak>(connections_peak_);
    node_.own_metrics.set<Metric::MemoryPeak>(memory_peak_);
}

std::string MetricsCollector::metrics_page() {
    const cluster::Cluster* const cluster = parts_.health.serving();
    const std::string named =
        cluster != nullptr ? node_.figures.scrape(*cluster, parts_.listeners.groups()) : "";
    return text_.page() + loads_.page() + node_.admin_calls.page() + named;
}

std::string MetricsCollector::groups_page() const {
    const cluster::Cluster* const cluster = parts_.health.serving();
    return cluster != nullptr ? node_.figures.groups_page(*cluster) : "";
}

void MetricsCollector::refresh_drain(MetricsShard& shard) const {
    using enum DrainLabel;
    const cluster::NodeWish wish = cluster_->wish();
    DrainLabel state = wish == cluster::NodeWish::Drain ? Draining : Leaving;
    if (wish == cluster::NodeWish::Serve) state = Serving;
    if (node_.status.draining.load()) state = Stopping;
    for (const DrainLabel each : {Serving, Draining, Leaving, Stopping})
        shard.set<Metric::DrainState>(each, each == state ? 1 : 0);
    const uint64_t led = node_.metrics.value<Metric::RaftGroups>(RaftRoleLabel::Leader);
    shard.set<Metric::DrainLeaders>(state == Serving ? 0 : led);
    shard.set<Metric::DrainSessions>(state == Serving ? 0 : parts_.loops.clients());
}

void MetricsCollector::refresh_metrics(MetricsShard& shard) {
    if (parts_.health.serving() == nullptr) return;  // its parts are still being made
    const cluster::ClusterCounts counts = cluster_->counts();
    const uint64_t offline =
        counts.shards.sessions - std::min(counts.shards.sessions, counts.shards.attached);
    shard.set<Metric::Sessions>(SessionStateLabel::Connected, counts.shards.attached);
    shard.set<Metric::Sessions>(SessionStateLabel::Offline, offline);
    shard.set<Metric::Subscriptions>(counts.shards.subscriptions);  // the loops add theirs
    set_shared_group_metrics(counts.shards, shard);
    set_pending_metrics(counts.shards, shard);
    shard.set<Metric::QueuedMessages>(counts.shards.queued_messages);
    shard.set<Metric::QueuedBytes>(counts.shards.queued_bytes);
    const auto in_groups_s = static_cast<uint64_t>(parts_.backlogs.oldest_in_groups().count());
    shard.set<Metric::OldestQueued>(std::max(counts.shards.oldest_queued_s, in_groups_s) *
                                    std::nano::den);
    shard.set<Metric::OldestOffline>(counts.shards.oldest_offline_s * std::nano::den);
    shard.set<Metric::PacingQueues>(counts.shards.pacing_queues);
    shard.set<Metric::DiskLevel>(static_cast<uint64_t>(cluster_->disk_state()));
    shard.set<Metric::DiskHeadroom>(counts.disk_headroom);
    shard.set<Metric::DiskReserve>(counts.disk_reserve);
    shard.set<Metric::QueueBudgetUsed>(BudgetLabel::Disk, counts.queue_disk_used);
    shard.set<Metric::QueueBudgetLimit>(BudgetLabel::Disk, counts.queue_disk_limit);
    shard.set<Metric::QueueBudgetUsed>(BudgetLabel::Index, counts.queue_index_used);
    shard.set<Metric::QueueBudgetLimit>(BudgetLabel::Index, counts.queue_index_limit);
    const QueueMemory& used = node_.status.queue_memory;
    shard.set<Metric::QueueBudgetUsed>(BudgetLabel::Memory,
                                       used.queued + used.bursts + used.history_pages);
    shard.set<Metric::RetainedMessages>(counts.shards.retained);
    shard.set<Metric::RetainedBytes>(counts.shards.retained_bytes);
    shard.set<Metric::Routes>(RouteKindLabel::Exact, counts.shards.routes);
    shard.set<Metric::Routes>(RouteKindLabel::Wildcard,
                              counts.filters - std::min(counts.filters, counts.shards.routes));
    const auto& listeners = parts_.listeners.groups();
    reported_listeners_.resize(listeners.size());
    for (std::size_t i = 0; i < listeners.size(); ++i) {
        report_listener_counts(shard, listeners[i]->counts(), reported_listeners_[i]);
    }
    report_shard_counters(shard, counts.counters, reported_.counters);
    const uint64_t denied = parts_.wills.denied();
    shard.add<Metric::Acl>(AclResult::WillDenied,
                           denied - std::exchange(reported_wills_denied_, denied));
    shard.set<Metric::UnreadBytes>(counts.unread_bytes);
    shard.set<Metric::MemoryUsed>(MemoryLabel::Mail, counts.unread_bytes);
    shard.set<Metric::MemoryUsed>(MemoryLabel::Output, node_.metrics.total(Metric::OutputBuffered));
    shard.set<Metric::MemoryUsed>(MemoryLabel::Links, node_.metrics.total(Metric::LinkQueueBytes) +
                                                          node_.metrics.total(Metric::LinkUnread));
    refresh_drain(shard);
    const cluster::ClusterCounts last = std::exchange(reported_, counts);
    report_drops_and_refusals(counts, last, shard);
    shard.add<Metric::Throttled>(LimitLabel::Retained, counts.not_retained - last.not_retained);
    shard.add<Metric::Throttled>(LimitLabel::Disk, counts.disk_refusals - last.disk_refusals);
    shard.add<Metric::LinkFull>(TrafficClass::Publishes, counts.link_dropped - last.link_dropped);
    shard.add<Metric::TlsHandshakeFailures>(TlsFailure::Protocol, link::take_failed_handshakes());
    shard.add<Metric::LinkStrange>(counts.link_strange - last.link_strange);
    report_expiry(shard, parts_.listeners.certificates());
    shard.set<Metric::OverloadLevel>(node_.status.overload.load());
    shard.set<Metric::Ready>(parts_.health.readiness().ready ? 1 : 0);
    shard.set<Metric::MemoryLimit>(node_.memory_limit.load());
    uint64_t connections = 0;
    for (const auto& group : listeners)
        connections += group->connections_max();
    shard.set<Metric::ConnectionLimit>(connections);
    shard.set<Metric::QueueDepth>(StageLabel::Loop, counts.loop_parcels);
    if (const AuditLog* audit = parts_.audit.log()) report_audit_counts(shard, audit->counts());
    if (const AuthHook* hook = credentials_->hook())
        shard.set<Metric::AuthHookFailing>(hook->failing() ? 1 : 0);
}

void MetricsCollector::sample_loads() {
    const auto now = node_.clock.now();
    if (now - loads_sampled_ < node_.config.mqtt.sys_interval && loads_sampled_.count() != 0)
        return;
    loads_sampled_ = now;
    text_.refresh();  // what the shards count reaches the metrics only then
    loads_.sample(node_.metrics, now - node_.started);
}

}  // namespace quorate::broker
