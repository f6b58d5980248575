#include "broker/inspect/node_monitor.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/inspect/node_report.h"
#include "storage/disk_watch.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kEventsEvery{15};

// Attempts beyond limits.auth_failure_rate are refused unchecked, and counted apart.
uint64_t refused_logins(const Metrics& metrics) {
    return metrics.value<Metric::Connects>(ConnectResult::BadCredentials) +
           metrics.value<Metric::Connects>(ConnectResult::NotAuthorized) +
           metrics.value<Metric::Throttled>(LimitLabel::AuthFailures);
}

std::vector<NodeCondition::Certificate> certificates_in_use(const OwnFacts& facts) {
    const auto now = std::chrono::floor<std::chrono::seconds>(SystemClock().wall());
    std::vector<NodeCondition::Certificate> out;
    for (const CertificateFacts& each : facts.certificates())
        out.push_back({each.use, each.period.not_after - now, readable(each.problem)});
    return out;
}

}  // namespace

NodeMonitor::NodeMonitor(Parts parts) : parts_(std::move(parts)) {
    parts_.history.start(SystemClock().wall(), SystemClock().now());
}

void NodeMonitor::sample() {
    const std::chrono::milliseconds wall = SystemClock().wall();
    const std::chrono::nanoseconds now = SystemClock().now();
    // Only this thread changes the ring, so it may read it without the lock.
    if (parts_.history.due(wall)) {
        parts_.refresh_metrics();
        TrafficReading reading = traffic();
        const std::lock_guard lock(mutex_);
        parts_.history.record(wall, now, std::move(reading));
    }
    if (now - events_read_at_ < kEventsEvery) return;
    events_read_at_ = now;
    parts_.refresh_metrics();
    const EventCounts totals = events();
    const std::lock_guard lock(mutex_);
    events_.record(now, totals);
}

// Shards are counted by their leaders only, so the sum over the nodes has each message once.
uint64_t NodeMonitor::queued() const {
    return parts_.cluster.counts().shards.queued_messages +
           parts_.status.queue_memory.messages.load(std::memory_order_relaxed);
}

TrafficReading NodeMonitor::traffic() const {
    const Metrics& metrics = parts_.metrics;
    TrafficReading out;
    out.received = metrics.total(Metric::PublishReceived);
    out.delivered = metrics.total(Metric::PublishDelivered);
    out.dropped = metrics.total(Metric::PublishDropped);
    out.bytes_received = metrics.total(Metric::BytesReceived);
    out.bytes_sent = metrics.total(Metric::BytesSent);
    for (const QosLabel qos : {QosLabel::Qos1, QosLabel::Qos2}) {
        const HistogramValue acks = metrics.histogram(Metric::PublishAck, static_cast<size_t>(qos));
        std::ranges::transform(out.acks, acks.buckets, out.acks.begin(), std::plus());
    }
    out.connections = metrics.total(Metric::Connections);
    out.queued = queued();
    if (const auto summary = parts_.cluster.summary(); summary.ok()) {
        for (const cluster::NodeSummary& node : summary->nodes) {
            if (node.state != cluster::NodeState::Gone) out.members.push_back(node.node.value());
        }
    }
    return out;
}

EventCounts NodeMonitor::events() const {
    const Metrics& metrics = parts_.metrics;
    const auto dropped = [&metrics](DropReason reason) {
        return metrics.value<Metric::PublishDropped>(reason);
    };
    EventCounts out;
    out.queue_drops = dropped(DropReason::QueueMessages) + dropped(DropReason::QueueBytes) +
                      dropped(DropReason::OutboxFull);
    out.budget_drops = dropped(DropReason::QueueBudget);
    out.unanswered = dropped(DropReason::NoQuorum) + dropped(DropReason::Timeout);
    out.paced = metrics.total(Metric::PublishPaced);
    out.evictions = metrics.total(Metric::Evictions);
    out.failed_logins = refused_logins(metrics);
    return out;
}

NodeCondition NodeMonitor::condition(const OwnFacts& facts) const {
    const Metrics& metrics = parts_.metrics;
    NodeCondition out;
    const NodeId self = node_of(parts_.cluster.incarnation());
    out.node = self.value();
    out.name = "node " + std::to_string(out.node);
    if (const auto summary = parts_.cluster.summary(); summary.ok()) {
        const auto own = std::ranges::find(summary->nodes, self, &cluster::NodeSummary::node);
        if (own != summary->nodes.end()) out.name = own->name;
    }
    const storage::DiskUse disk = storage::disk_use(facts.data_dir);
    out.disk_bytes = disk.bytes_total;
    out.disk_used_bytes = disk.bytes_used;
    out.disk_full = facts.disk_full();
    out.overload_level = parts_.status.overload.load();
    out.replicas_stopped = metrics.total(Metric::RaftStopped);
    out.follower_lag = metrics.total(Metric::RaftFollowerLag);
    const auto& budgets = LabelInfo<BudgetLabel>::values;
    for (std::size_t label = 0; label < budgets.size(); ++label) {
        out.budgets.push_back({std::string(budgets[label]),
                               metrics.value(Metric::QueueBudgetUsed, label),
                               metrics.value(Metric::QueueBudgetLimit, label)});
    }
    if (const OfflineQueues found = parts_.offline_queues.latest(); found.sessions > 0) {
        out.offline = {found.sessions, found.messages, found.away_for(),
                       readable(found.largest.front().client_id)};
    }
    out.certificates = certificates_in_use(facts);
    const EventCounts totals = events();
    const std::lock_guard lock(mutex_);
    out.recent = events_.recent(totals);
    return out;
}

std::string NodeMonitor::overview(const OwnFacts& facts) const {
    parts_.refresh_metrics();
    v1::OverviewPart part;
    fill(parts_.metrics, parts_.cluster.counts(), *part.mutable_figures());
    part.mutable_figures()->set_queued(queued());
    part.set_subscriptions(parts_.metrics.total(Metric::Subscriptions));
    const NodeCondition found = condition(facts);
    add_node_problems(found, part);
    v1::NodeOverview& node = *part.mutable_node();
    node.set_version(facts.version);
    node.set_not_ready(readable(facts.not_ready()));
    const auto uptime = SystemClock().now() - facts.started;
    node.set_uptime_seconds(static_cast<uint64_t>(uptime / std::chrono::seconds(1)));
    node.set_clients(part.figures().clients());
    node.set_memory_bytes(part.figures().memory_bytes());
    node.set_disk_bytes(found.disk_bytes);
    node.set_disk_used_bytes(found.disk_used_bytes);
    return part.SerializeAsString();
}

std::string NodeMonitor::history(uint64_t after_ms) const {
    v1::HistoryPart part;
    {
        const std::lock_guard lock(mutex_);
        parts_.history.read(after_ms, part);
    }
    return part.SerializeAsString();
}

}  // namespace quorate::broker
