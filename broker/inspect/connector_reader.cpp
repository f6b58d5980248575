#include "broker/inspect/connector_reader.h"

#include <algorithm>

#include <quorate/v1/inspect.pb.h>

#include "broker/connector/runtime/manager.h"

namespace quorate::broker {
namespace {

void fill_run(const connector::RunStatus& run, v1::ConnectorStatusPart::Run& out) {
    using connector::Counter;
    const auto count = [&run](Counter which) {
        return run.counters[static_cast<std::size_t>(which)];
    };
    out.set_name(run.name);
    out.set_partition(run.partition);
    if (run.state != connector::RunState::Elsewhere) out.set_state(to_string(run.state));
    out.set_revision(run.revision);
    out.set_subscribed(run.subscribed);
    out.set_last_error(run.last_error);
    out.set_last_error_ms(static_cast<uint64_t>(run.last_error_ms));
    out.set_sent(count(Counter::Sent));
    out.set_outputs(count(Counter::Outputs));
    out.set_received(count(Counter::Received));
    out.set_filtered(count(Counter::Filtered));
    out.set_dead_letters(count(Counter::DeadLettered));
    out.set_dropped(count(Counter::Dropped));
    out.set_retries(count(Counter::Retries));
    out.set_unreadable(count(Counter::Unreadable));
    out.set_late_cycles(count(Counter::LateCycles));
    out.set_points_good(run.points.good);
    out.set_points_uncertain(run.points.uncertain);
    out.set_points_bad(run.points.bad);
    out.set_points_late(run.points.late);
    out.set_remote_sessions_lost(count(Counter::SessionsLost));
    out.set_remote_messages_lost(count(Counter::RemoteLost));
}

void fill_queue(const connector::QueueStatus& queue, v1::ConnectorStatusPart::Queue& out) {
    out.set_name(queue.name);
    out.set_partition(queue.partition);
    out.set_messages(queue.messages);
    out.set_bytes(queue.bytes);
    out.set_messages_max(queue.messages_max);
    out.set_bytes_max(queue.bytes_max);
    out.set_dropped(queue.dropped);
    out.set_oldest_seconds(queue.oldest_s);
    out.set_saturated_seconds(queue.saturated_s);
    out.set_dead_letters(queue.dead_letters);
    out.set_dead_letter_bytes(queue.dead_letter_bytes);
    out.set_dead_letters_dropped(queue.dead_letters_dropped);
    if (!queue.history) return;
    const cluster::HistoryStatus& status = *queue.history;
    v1::ConnectorStatusPart::History& history = *out.mutable_history();
    history.set_messages(status.messages);
    history.set_bytes(status.bytes);
    history.set_oldest_ms(status.oldest_ms);
    history.set_newest_ms(status.newest_ms);
    history.set_dropped_early(status.dropped_bytes + status.dropped_budget + status.dropped_purged);
    history.set_next(status.next);
}

}  // namespace

v1::ConnectorStatusPart connector_status(const connector::Manager& manager, NodeId self,
                                         const std::string& name) {
    const connector::LocalStatus status = manager.status();
    v1::ConnectorStatusPart part;
    for (const connector::RunStatus& run : status.runs) {
        if (!name.empty() && run.name != name) continue;
        v1::ConnectorStatusPart::Run& added = *part.add_runs();
        fill_run(run, added);
        added.set_node(self.value());
    }
    for (const connector::QueueStatus& queue : status.queues) {
        if (name.empty() || queue.name == name) fill_queue(queue, *part.add_queues());
    }
    return part;
}

void request_skip(const connector::Manager& manager, const v1::ConnectorSkipQuestion& question) {
    const auto window =
        static_cast<uint16_t>(std::clamp<uint32_t>(question.window(), 1, UINT16_MAX));
    manager.skip(question.name(), question.partition(), {question.through(), window});
}

}  // namespace quorate::broker
