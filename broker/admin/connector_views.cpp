#include "broker/admin/connector_views.h"

#include <algorithm>
#include <array>
#include <tuple>

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/histories.pb.h>
#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin_types/quotes.h"
#include "broker/history/history_position.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

using ConnectorRun = v1::ConnectorStatusPart::Run;

constexpr std::array<std::string_view, 9> kWorstStateFirst{"stopped",    "unknown",  "quarantined",
                                                           "held",       "retrying", "starting",
                                                           "connecting", "paused",   "running"};

// While a partition moves, two nodes may report it.
const ConnectorRun* holder_of(const std::string& name, uint32_t partition,
                              const v1::ConnectorStatusPart& status) {
    const auto rank = [](const ConnectorRun& run) {
        return std::tuple(run.revision(), run.subscribed(), run.state() != "starting");
    };
    const ConnectorRun* best = nullptr;
    for (const ConnectorRun& run : status.runs()) {
        if (run.name() != name || run.partition() != partition || run.state().empty()) continue;
        if (best == nullptr || rank(run) > rank(*best)) best = &run;
    }
    return best;
}

// Times in RFC 3339 sort as texts.
template <typename View>
void keep_later_error(const ConnectorRun& run, View& out) {
    if (run.last_error().empty()) return;
    const std::string at =
        until_text(std::chrono::milliseconds(static_cast<int64_t>(run.last_error_ms())));
    if (at < out.last_error_at()) return;
    out.set_last_error(run.last_error());
    out.set_last_error_at(at);
}

void add_counters(const ConnectorRun& run, v1::ConnectorPartition& partition, v1::Connector& sum) {
    partition.set_sent(partition.sent() + run.sent());
    partition.set_received(partition.received() + run.received());
    sum.set_sent(sum.sent() + run.sent());
    sum.set_outputs(sum.outputs() + run.outputs());
    sum.set_received(sum.received() + run.received());
    sum.set_filtered(sum.filtered() + run.filtered());
    sum.set_dead_letters(sum.dead_letters() + run.dead_letters());
    sum.set_dropped(sum.dropped() + run.dropped());
    sum.set_retries(sum.retries() + run.retries());
    sum.set_unreadable(sum.unreadable() + run.unreadable());
    sum.set_late_cycles(sum.late_cycles() + run.late_cycles());
    sum.set_remote_sessions_lost(sum.remote_sessions_lost() + run.remote_sessions_lost());
    sum.set_remote_messages_lost(sum.remote_messages_lost() + run.remote_messages_lost());
    keep_later_error(run, partition);
    keep_later_error(run, sum);
}

void add_queue_of(const v1::ConnectorStatusPart& status, v1::ConnectorPartition& partition,
                  v1::Connector& sum) {
    const auto queue = std::ranges::find_if(status.queues(), [&](const auto& each) {
        return each.name() == sum.name() && each.partition() == partition.partition();
    });
    if (queue == status.queues().end()) return sum.set_lag_known(false);
    partition.set_lag_known(true);
    if (queue->has_history()) {
        sum.set_recorded(queue->history().messages());
        sum.set_recorded_bytes(queue->history().bytes());
        return;
    }
    partition.set_lag(queue->messages());
    partition.set_lag_bytes(queue->bytes());
    partition.set_age_seconds(queue->oldest_seconds());
    partition.set_saturated_seconds(queue->saturated_seconds());
    partition.set_queue_messages_max(queue->messages_max());
    partition.set_queue_bytes_max(queue->bytes_max());
    partition.set_queue_dropped(queue->dropped());
    sum.set_lag(sum.lag() + queue->messages());
    sum.set_lag_bytes(sum.lag_bytes() + queue->bytes());
    sum.set_age_seconds(std::max(sum.age_seconds(), queue->oldest_seconds()));
    sum.set_queue_dropped(sum.queue_dropped() + queue->dropped());
    partition.set_dead_letters_kept(queue->dead_letters());
    sum.set_dead_letters_kept(sum.dead_letters_kept() + queue->dead_letters());
    sum.set_dead_letters_kept_bytes(sum.dead_letters_kept_bytes() + queue->dead_letter_bytes());
    sum.set_dead_letters_dropped(sum.dead_letters_dropped() + queue->dead_letters_dropped());
}

// More partitions do not help with a far side that fails now and then, or that limits the rate.
bool runs_smoothly(const v1::ConnectorPartition& partition) {
    return partition.state() == "running" &&
           partition.last_error_at() < until_text(SystemClock().wall() - std::chrono::minutes(1));
}

void describe_record(const ConnectorEntry& entry, v1::Connector& out) {
    out.set_name(entry.name);
    out.set_kind(entry.kind);
    out.set_gateway(entry.gateway);
    out.set_target(entry.target);
    out.set_revision(entry.version.revision);
    out.set_partitions(entry.partitions);
    out.set_source(entry.source);
    out.set_last_error(entry.error);
    for (const std::string& node : entry.allowed_nodes)
        out.add_allowed_nodes(node);
}

}  // namespace

void describe_connector(const ConnectorEntry& entry, const v1::ConnectorStatusPart& status,
                        bool complete, v1::ConnectorShowReply& out) {
    v1::Connector& sum = *out.mutable_connector();
    describe_record(entry, sum);
    sum.set_lag_known(true);
    sum.set_state("running");
    for (uint32_t number = 0; number < entry.partitions; ++number) {
        v1::ConnectorPartition& partition = *out.add_partitions();
        partition.set_partition(number);
        partition.set_state(complete ? "stopped" : "unknown");
        if (const ConnectorRun* holder = holder_of(entry.name, number, status)) {
            partition.set_state(holder->state());
            partition.set_node(holder->node());
            partition.set_revision(holder->revision());
            partition.set_subscribed(holder->subscribed());
            sum.set_points_good(holder->points_good());
            sum.set_points_uncertain(holder->points_uncertain());
            sum.set_points_bad(holder->points_bad());
            sum.set_points_late(holder->points_late());
            if (std::ranges::count(sum.nodes(), holder->node()) == 0) sum.add_nodes(holder->node());
        }
        for (const ConnectorRun& run : status.runs()) {
            if (run.name() == entry.name && run.partition() == number)
                add_counters(run, partition, sum);
        }
        add_queue_of(status, partition, sum);
        if (!runs_smoothly(partition)) partition.clear_saturated_seconds();
        if (std::ranges::find(kWorstStateFirst, partition.state()) <
            std::ranges::find(kWorstStateFirst, sum.state()))
            sum.set_state(partition.state());
    }
    if (entry.paused) sum.set_state(entry.quarantined ? "quarantined" : "paused");
    if (entry.withdrawn) sum.set_state("withdrawn");
    if (entry.version.removing) sum.set_state("removing");
}

void describe_history(const ConnectorEntry& entry, const v1::ConnectorStatusPart& status,
                      v1::HistoryInfo& out) {
    out.set_name(entry.name);
    out.mutable_from()->Add(entry.history->from.begin(), entry.history->from.end());
    out.set_age_seconds(entry.history->age_s);
    out.set_bytes_max(entry.history->bytes_max);
    // A deposed leader may report it too.
    const v1::ConnectorStatusPart::History* newest = nullptr;
    for (const v1::ConnectorStatusPart::Queue& queue : status.queues()) {
        if (queue.name() != entry.name || !queue.has_history()) continue;
        if (newest == nullptr || queue.history().next() > newest->next()) newest = &queue.history();
    }
    if (newest == nullptr) return;
    out.set_known(true);
    out.set_messages(newest->messages());
    out.set_bytes(newest->bytes());
    out.set_dropped_early(newest->dropped_early());
    if (newest->messages() == 0) return;
    out.set_oldest(format_history_time(newest->oldest_ms()));
    out.set_newest(format_history_time(newest->newest_ms()));
}

std::string why_not_in_force(const ConnectorEntry& entry, uint64_t revision,
                             const v1::ConnectorStatusPart& status) {
    for (uint32_t number = 0; number < entry.partitions; ++number) {
        const ConnectorRun* holder = holder_of(entry.name, number, status);
        if (holder == nullptr) {
            const char* const hint =
                "; if some nodes are built without OPC UA, list the others in `nodes`";
            return fmt::format("no node reports partition {}{}", number,
                               entry.kind == "opcua" ? hint : "");
        }
        if (holder->revision() < revision)
            return fmt::format("partition {} still runs revision {}", number, holder->revision());
        if (holder->subscribed()) continue;
        return fmt::format(
            "partition {} has not subscribed{}", number,
            holder->last_error().empty()
                ? ""
                : " (last error: " + error_without_quotes(holder->last_error()) + ")");
    }
    return {};
}

bool holds_nothing(const ConnectorEntry& entry, const v1::ConnectorStatusPart& status) {
    v1::ConnectorShowReply view;
    describe_connector(entry, status, true, view);
    const v1::Connector& sum = view.connector();
    return sum.lag_known() && sum.lag() + sum.recorded() + sum.dead_letters_kept() == 0;
}

bool runs_anywhere(const std::string& name, const v1::ConnectorStatusPart& status) {
    return std::ranges::any_of(status.runs(), [&name](const ConnectorRun& run) {
        return run.name() == name && !run.state().empty();
    });
}

}  // namespace quorate::broker
