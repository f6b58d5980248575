// What an operator may choose of the things that decide what a shard's commands do.
//
// They are part of the replicated state: a leader that was configured otherwise proposes its own
// (SetLimits), so all replicas change at the same entry, whatever their nodes' files say. The
// defaults hold until then, which makes them a part of the stored format.
//
// Pure. Thread: any; a value. Errors: a reader fails on bytes that are no limits. Spec: R4, G1.
#pragma once

#include <cstdint>

#include "cluster/sessions/queue_limits.h"
#include "proto/base/bytes.h"

namespace quorate::cluster {

struct ShardLimits {
    uint32_t queue_messages_max = 10'000;     // per session
    uint64_t queue_bytes_max = 64ULL << 20U;  // per session
    QueuePolicy queue_full = QueuePolicy::DropOldest;
    // QoS 0 for a session that is away is handed to the leader, which keeps it in memory.
    bool queue_qos0 = false;
    uint32_t subscriptions_max = 1000;           // per session
    uint64_t outbox_entries_max = 100'000;       // per shard
    uint64_t retained_max = 1'000'000;           // topics per shard
    bool shared_handover_on_disconnect = false;  // QoS 1 entries return when a member goes away
    // Feature::FlowControl is in use. Once true it stays true.
    bool flow_control = false;
    // The same for Feature::StoredGroups, RetainedFirst and MessageClock.
    bool level9 = false;
    // The same for Feature::RouteSelectors and SpreadGroups.
    bool level12 = false;
    // New connections get events, and also a retained `online` message (G12). The second counts
    // only with the first. Both need Feature::ClientEvents.
    bool client_events = false;
    bool online_events = false;
    // As `flow_control`, for Feature::LayoutBounds.
    bool level16 = false;
    // The same for Feature::Isolation.
    bool isolation = false;
    // The same for Feature::PromptRemoval.
    bool prompt_removal = false;

    bool operator==(const ShardLimits&) const = default;

    void write(RecordWriter& out) const {
        out.u32(queue_messages_max);
        out.u64(queue_bytes_max);
        out.u8(static_cast<uint8_t>(queue_full));
        out.u8(static_cast<uint8_t>((queue_qos0 ? 1U : 0U) | (prompt_removal ? 2U : 0U)));
        out.u32(subscriptions_max);
        out.u64(outbox_entries_max);
        out.u64(retained_max);
        out.u8(static_cast<uint8_t>(
            (shared_handover_on_disconnect ? 1U : 0U) | (flow_control ? 2U : 0U) |
            (level9 ? 4U : 0U) | (level12 ? 8U : 0U) | (client_events ? 16U : 0U) |
            (online_events ? 32U : 0U) | (level16 ? 64U : 0U) | (isolation ? 128U : 0U)));
    }

    [[nodiscard]] static ShardLimits read(RecordReader& in) {
        const auto up_to = [&in](uint8_t most) {
            const uint8_t value = in.u8();
            if (value > most) in.fail();
            return value;
        };
        ShardLimits limits;
        limits.queue_messages_max = in.u32();
        limits.queue_bytes_max = in.u64();
        limits.queue_full =
            static_cast<QueuePolicy>(up_to(static_cast<uint8_t>(QueuePolicy::Pace)));
        const uint8_t queue_flags = up_to(3);
        limits.queue_qos0 = (queue_flags & 1U) != 0;
        limits.prompt_removal = (queue_flags & 2U) != 0;
        limits.subscriptions_max = in.u32();
        limits.outbox_entries_max = in.u64();
        limits.retained_max = in.u64();
        const uint8_t flags = in.u8();
        limits.shared_handover_on_disconnect = (flags & 1U) != 0;
        limits.flow_control = (flags & 2U) != 0;
        limits.level9 = (flags & 4U) != 0;
        limits.level12 = (flags & 8U) != 0;
        limits.client_events = (flags & 16U) != 0;
        limits.online_events = (flags & 32U) != 0;
        limits.level16 = (flags & 64U) != 0;
        limits.isolation = (flags & 128U) != 0;
        return limits;
    }
};

// The defaults of mqtt.max_queued_messages and mqtt.max_queued_bytes.
inline constexpr QueueLimits kDefaultQueueLimits{1'000'000, uint64_t{1} << 30U, QueuePolicy::Pace};

// What a leader proposes instead of `configured` below Feature::FlowControl. The large defaults
// need the nodes' budgets, so the shard keeps the limit that it has: an older leader's, or its
// first.
[[nodiscard]] inline ShardLimits without_flow_control(ShardLimits configured,
                                                      const ShardLimits& present) {
    if (!configured.flow_control) return configured;
    configured.flow_control = false;
    if (configured.queue_full == QueuePolicy::Pace) configured.queue_full = QueuePolicy::DropOldest;
    if (configured.queue_messages_max == kDefaultQueueLimits.messages_max)
        configured.queue_messages_max = present.queue_messages_max;
    if (configured.queue_bytes_max == kDefaultQueueLimits.bytes_max)
        configured.queue_bytes_max = present.queue_bytes_max;
    return configured;
}

}  // namespace quorate::cluster
