#include "broker/inspect/node_monitor.h"

#include <algorithm>
#include <cmath>
#include <ctime>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/overview/problems.h"
#include "broker/admin/overview/top_lists.h"
#include "broker/inspect/node_report.h"
#include "broker/inspect/node_usage.h"
#include "broker/inspect/session_fields.h"
#include "broker/inspect/traffic_fields.h"
#include "broker/inspect/usage_exchange.h"
#include "broker/net/listener.h"
#include "cluster/runtime/damage_watch.h"
#include "cluster/steward/disk_judge.h"
#include "storage/disk_watch.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kEventsEvery{15};

// Without silent sockets, and those that a drain or a lost quorum explains.
uint64_t refused_logins(const Metrics& metrics) {
    const uint64_t explained = metrics.value<Metric::Connects>(ConnectResult::Accepted) +
                               metrics.value<Metric::Connects>(ConnectResult::Timeout) +
                               metrics.value<Metric::Connects>(ConnectResult::Unavailable);
    return metrics.total(Metric::Connects) - explained +
           metrics.value<Metric::TlsHandshakeFailures>(TlsFailure::Certificate);
}

AckBuckets ack_buckets(const Metrics& metrics) {
    AckBuckets sum{};
    for (const QosLabel qos : {QosLabel::Qos1, QosLabel::Qos2}) {
        const HistogramValue acks = metrics.histogram(Metric::PublishAck, static_cast<size_t>(qos));
        std::ranges::transform(sum, acks.buckets, sum.begin(), std::plus());
    }
    return sum;
}

void add_certificates(const OwnFacts& facts, NodeCondition& out) {
    const auto now = std::chrono::floor<std::chrono::seconds>(SystemClock().wall());
    for (const CertificateFacts& each : facts.certificates()) {
        if (each.revocation_list && !each.overdue(now)) continue;
        (each.revocation_list ? out.overdue_lists : out.certificates)
            .push_back({each.use, each.period.not_after - now, readable(each.problem),
                        each.period.lifetime()});
    }
}

// They name no node, so that the overview can merge those that all nodes report.
void add_rule_problems(const RuleFindings& found, v1::OverviewPart& out) {
    if (!found.unknown_tenants.empty())
        describe_problem(ProblemKind::RuleTenantUnknown,
                         readable(fmt::format("Rules name tenants that do not exist: {}.",
                                              fmt::join(found.unknown_tenants, ", "))),
                         "", *out.add_problems());
    if (!found.trusting.empty())
        describe_problem(ProblemKind::AclTrustsClientIds,
                         readable(fmt::format(
                             "The ACL rule {} allows topics by client ID, and a client can choose "
                             "another's ID.",
                             fmt::join(found.trusting, ", "))),
                         "", *out.add_problems());
}

void add_most_denied(const DeniedClients& denied, v1::OverviewPart& out) {
    std::vector<DeniedClients::Entry> recent = denied.recent(SystemClock().wall());
    out.set_denied_count(static_cast<uint32_t>(recent.size()));
    std::ranges::stable_sort(recent, std::ranges::greater(), [](const auto& each) {
        return each.denials.publishes + each.denials.subscriptions;
    });
    recent.resize(std::min(recent.size(), kTopShown));
    for (const DeniedClients::Entry& each : recent) {
        v1::DeniedClient& added = *out.add_denied();
        added.set_client_id(readable(each.client_id));
        added.set_user(shown_user(each.user));
        set_refusal_fields(each.denials, *added.mutable_refusals());
    }
}

}  // namespace

NodeMonitor::NodeMonitor(Parts parts) : parts_(std::move(parts)) {
    parts_.history.start(SystemClock().wall(), SystemClock().now());
}

void NodeMonitor::sample() {
    const std::chrono::milliseconds wall = SystemClock().wall();
    const std::chrono::nanoseconds now = SystemClock().now();
    sample_health(now);
    sample_tenants(now);
    sample_cpu(now);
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

void NodeMonitor::sample_health(std::chrono::nanoseconds now) {
    const Metrics& metrics = parts_.metrics;
    const auto connects = [&metrics](ConnectResult result) {
        return metrics.value<Metric::Connects>(result);
    };
    OutcomeWatch::Totals totals;
    // Not every protocol has a CONNECT, and a client that gives up has no result.
    totals.attempts = std::max(metrics.total(Metric::Connects) - connects(ConnectResult::Timeout),
                               metrics.value<Metric::PacketsReceived>(PacketTypeLabel::Connect)) +
                      metrics.value<Metric::TlsHandshakeFailures>(TlsFailure::Certificate);
    totals.attempts -= std::min(totals.attempts, metrics.total(Metric::ClientsTurnedAway));
    totals.accepted = connects(ConnectResult::Accepted);
    // A drained node is meant to take nobody.
    if (parts_.cluster.wish() != cluster::NodeWish::Serve) totals.accepted += totals.attempts;
    totals.unserved = connects(ConnectResult::Unavailable) + connects(ConnectResult::Busy);
    totals.acks = ack_buckets(metrics);
    totals.connected = metrics.total(Metric::Connections);
    const storage::ScrubState scrub = parts_.cluster.damage().scrubber().state();
    MetricsShard& own = parts_.own_metrics;
    own.add<Metric::ScrubbedBytes>(scrub.all_bytes -
                                   std::exchange(scrubbed_bytes_, scrub.all_bytes));
    own.set<Metric::DamagedFiles>(scrub.damaged.size());
    own.set<Metric::DiskSlow>(
        parts_.cluster.disk_verdict().speed == cluster::DiskSpeed::Normal ? 0 : 1);
    const std::lock_guard lock(mutex_);
    outcomes_.record(now, totals);
    own.set<Metric::LoginsBlocked>(outcomes_.outcomes().blocked_logins > 0 ? 1 : 0);
}

void NodeMonitor::sample_tenants(std::chrono::nanoseconds now) {
    const auto report = parts_.tenants.report();
    const std::lock_guard lock(mutex_);
    tenant_refusals_.record(std::chrono::floor<std::chrono::seconds>(now), *report);
}

// An average that forgets within a few minutes.
void NodeMonitor::sample_cpu(std::chrono::nanoseconds now) {
    const double used = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
    const double passed = std::chrono::duration<double>(now - cpu_read_at_).count();
    if (passed <= 0) return;
    const double busy = (used - std::exchange(cpu_seconds_, used)) / passed;
    cpu_read_at_ = now;
    busy_cores_ = std::lerp(busy, busy_cores_.load(), std::exp(-passed / 60));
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
    out.acks = ack_buckets(metrics);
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
    const auto refused = [&metrics](RefusalReason reason) {
        return metrics.value<Metric::PublishRefused>(reason);
    };
    EventCounts out;
    out.queue_drops = dropped(DropReason::QueueMessages) + dropped(DropReason::QueueBytes);
    out.budget_drops = dropped(DropReason::QueueBudget);
    out.lost = dropped(DropReason::Refused);
    out.queue_refusals = refused(RefusalReason::QueueFull) + refused(RefusalReason::OutboxFull) +
                         refused(RefusalReason::DeadLettersFull);
    out.budget_refusals = refused(RefusalReason::QueueBudget);
    out.unanswered = refused(RefusalReason::NoQuorum) + refused(RefusalReason::Timeout);
    out.paced = metrics.total(Metric::PublishPaced);
    out.evictions = metrics.total(Metric::Evictions);
    out.failed_logins = refused_logins(metrics);
    out.commands_expired =
        metrics.value<Metric::DeviceCommandsEnded>(DeviceCommandOutcome::Expired);
    out.commands_dropped =
        metrics.value<Metric::DeviceCommandsEnded>(DeviceCommandOutcome::Dropped);
    out.delayed_refusals = metrics.total(Metric::DelayedRefused);
    return out;
}

NodeCondition NodeMonitor::condition(const OwnFacts& facts, const BacklogReport& backlogs) const {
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
        const auto forecast = backlogs.budgets_full_in.find(out.budgets.back().name);
        if (forecast != backlogs.budgets_full_in.end())
            out.budgets.back().full_in = forecast->second;
    }
    if (const OfflineQueues found = parts_.offline_queues.latest(); found.sessions > 0) {
        out.offline = {found.sessions, found.messages, found.away_for(),
                       readable(found.largest.front().client_id)};
    }
    add_certificates(facts, out);
    for (const ListenerGroup* listener : facts.listeners) {
        if (listener->full()) out.full_listeners.push_back(readable(listener->text()));
        if (listener->out_of_descriptors()) out.out_of_descriptors = true;
    }
    out.stalled_groups = metrics.total(Metric::RaftStalled);
    out.damaged_files = parts_.cluster.damage().scrubber().state().damaged.size();
    out.repair_waits_for = parts_.cluster.damage().grants().waits_for();
    if (const auto verdict = parts_.cluster.disk_verdict();
        verdict.speed != cluster::DiskSpeed::Normal)
        out.slow_sync = std::chrono::floor<std::chrono::milliseconds>(verdict.own);
    out.hook_failing = metrics.total(Metric::AuthHookFailing) > 0;
    const EventCounts totals = events();
    const std::lock_guard lock(mutex_);
    out.recent = events_.recent(totals);
    out.outcomes = outcomes_.outcomes();
    return out;
}

v1::OverviewPart NodeMonitor::overview(const OwnFacts& facts) const {
    parts_.refresh_metrics();
    v1::OverviewPart part;
    fill(parts_.metrics, parts_.cluster.counts(), *part.mutable_figures());
    part.mutable_figures()->set_queued(queued());
    part.set_subscriptions(parts_.metrics.total(Metric::Subscriptions));
    const BacklogReport backlogs = parts_.backlogs.latest();
    const NodeCondition found = condition(facts, backlogs);
    add_backlog_problems(backlogs.backlogs, part);
    add_waiting_problems(backlogs.findings, part);
    add_node_problems(found, part);
    {
        const std::lock_guard lock(mutex_);
        tenant_refusals_.add_problem(part);
    }
    add_rule_problems(facts.rule_findings(), part);
    v1::NodeOverview& node = *part.mutable_node();
    node.set_version(facts.version);
    node.set_not_ready(readable(facts.not_ready()));
    const auto uptime = SystemClock().now() - facts.started;
    node.set_uptime_seconds(static_cast<uint64_t>(uptime / std::chrono::seconds(1)));
    node.set_clients(part.figures().clients());
    node.set_memory_bytes(part.figures().memory_bytes());
    node.set_disk_bytes(found.disk_bytes);
    node.set_disk_used_bytes(found.disk_used_bytes);
    add_node_usage(parts_.cluster, facts, parts_.metrics, busy_cores_, part);
    add_most_denied(parts_.status.denied_clients, part);
    return part;
}

v1::HistoryPart NodeMonitor::history(uint64_t after_ms) const {
    v1::HistoryPart part;
    {
        const std::lock_guard lock(mutex_);
        parts_.history.read(after_ms, part);
    }
    return part;
}

}  // namespace quorate::broker
