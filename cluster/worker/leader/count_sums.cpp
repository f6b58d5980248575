#include "cluster/worker/leader/count_sums.h"

#include <algorithm>

namespace quorate::cluster {

void add(ShardCounts& sum, const ShardCounts& part) {
    sum.sessions += part.sessions;
    sum.durable_sessions += part.durable_sessions;
    sum.attached += part.attached;
    sum.subscriptions += part.subscriptions;
    sum.queued_messages += part.queued_messages;
    sum.queued_bytes += part.queued_bytes;
    sum.wills_pending += part.wills_pending;
    sum.routes += part.routes;
    sum.retained += part.retained;
    sum.retained_bytes += part.retained_bytes;
    sum.groups += part.groups;
    sum.spread_groups += part.spread_groups;
    sum.group_parts += part.group_parts;
    sum.group_messages += part.group_messages;
    sum.outbox += part.outbox;
    sum.outbox_bytes += part.outbox_bytes;
    sum.lanes += part.lanes;
    sum.oldest_queued_s = std::max(sum.oldest_queued_s, part.oldest_queued_s);
    sum.oldest_offline_s = std::max(sum.oldest_offline_s, part.oldest_offline_s);
    sum.pacing_queues += part.pacing_queues;
    sum.events_pending += part.events_pending;
    sum.retained_exempt += part.retained_exempt;
    sum.delayed += part.delayed;
    sum.device_commands_open += part.device_commands_open;
}

void add(ShardCounters& sum, const ShardCounters& part, const ShardCounters& since) {
    sum.dropped.add(part.dropped, since.dropped);
    sum.offline_qos0 += part.offline_qos0 - since.offline_qos0;
    sum.evictions += part.evictions - since.evictions;
    sum.sessions_created += part.sessions_created - since.sessions_created;
    sum.sessions_expired += part.sessions_expired - since.sessions_expired;
    sum.takeovers += part.takeovers - since.takeovers;
    sum.taken_local += part.taken_local - since.taken_local;
    sum.taken_remote += part.taken_remote - since.taken_remote;
    sum.wills_published += part.wills_published - since.wills_published;
    sum.wills_cancelled += part.wills_cancelled - since.wills_cancelled;
    sum.outbox_repeats += part.outbox_repeats - since.outbox_repeats;
    sum.commands_duplicate += part.commands_duplicate - since.commands_duplicate;
    sum.commands_gap += part.commands_gap - since.commands_gap;
    sum.commands_stale += part.commands_stale - since.commands_stale;
    sum.events_connected += part.events_connected - since.events_connected;
    sum.events_disconnected += part.events_disconnected - since.events_disconnected;
    sum.events_session_ended += part.events_session_ended - since.events_session_ended;
    sum.events_skipped += part.events_skipped - since.events_skipped;
    sum.queue_dead_letters += part.queue_dead_letters - since.queue_dead_letters;
    sum.device_commands_delivered +=
        part.device_commands_delivered - since.device_commands_delivered;
    sum.device_commands_expired += part.device_commands_expired - since.device_commands_expired;
    sum.device_commands_dropped += part.device_commands_dropped - since.device_commands_dropped;
    sum.delayed_released += part.delayed_released - since.delayed_released;
}

}  // namespace quorate::cluster
