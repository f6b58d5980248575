// What an operator may choose of the things that decide what a shard's commands do.
//
// They are part of the replicated state: a leader that was configured otherwise proposes its own
// (SetLimits), so all replicas change at the same entry, whatever their nodes' files say.
// kInitialLimits hold until then, which makes the default numbers a part of the stored format.
//
// Pure. Thread: any; a value. Errors: a reader fails on bytes that are no limits. Spec: R4, G1.
#pragma once

#include <bit>
#include <cstdint>

#include "cluster/sessions/queue_limits.h"
#include "proto/base/bytes.h"

namespace quorate::cluster {

// The rules by which a shard applies commands. Each value includes those before it, and a shard
// never goes back. The earlier ones remain because an old log entry must do what it did then.
enum class ShardRules : uint8_t {
    Original,        // of 0.1.0
    FlowControl,     // level 4: pacing, eviction, limits per session, a window that counts messages
    StoredGroups,    // level 9: every group can commit; room for wills; retained messages go first
    RouteSelectors,  // level 12: a route names its partitions; shared groups have parts
    LayoutBounds,    // level 16: no fixed bound on repeat filters or retained bytes; timelines
    Isolation,       // level 16: groups obey the settings of their members
    PromptRemoval,   // level 16: the entries of a queue go as soon as all are acknowledged
    KeptMessages,    // level 18: full queues refuse and keep what was acknowledged; runs of picks
};

// What every leader proposes once the cluster has this build's feature level.
inline constexpr ShardRules kShardRules = ShardRules::KeptMessages;
// Those of the previous release. A leader serves no state with older ones.
inline constexpr ShardRules kFloorShardRules = ShardRules::PromptRemoval;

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
    // New connections get events, and also a retained `online` message (G12). The second counts
    // only with the first.
    bool client_events = false;
    bool online_events = false;
    ShardRules rules = kShardRules;

    [[nodiscard]] constexpr bool has(ShardRules wanted) const { return rules >= wanted; }

    bool operator==(const ShardLimits&) const = default;

    void write(RecordWriter& out) const {
        const auto flag = [](bool set, unsigned bit) { return set ? bit : 0U; };
        out.u32(queue_messages_max);
        out.u64(queue_bytes_max);
        out.u8(static_cast<uint8_t>(queue_full));
        out.u8(static_cast<uint8_t>(flag(queue_qos0, 1) | flag(has(ShardRules::PromptRemoval), 2) |
                                    flag(has(ShardRules::KeptMessages), 4)));
        out.u32(subscriptions_max);
        out.u64(outbox_entries_max);
        out.u64(retained_max);
        out.u8(static_cast<uint8_t>(
            flag(shared_handover_on_disconnect, 1) | flag(has(ShardRules::FlowControl), 2) |
            flag(has(ShardRules::StoredGroups), 4) | flag(has(ShardRules::RouteSelectors), 8) |
            flag(client_events, 16) | flag(online_events, 32) |
            flag(has(ShardRules::LayoutBounds), 64) | flag(has(ShardRules::Isolation), 128)));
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
        const unsigned queue_flags = up_to(7);
        limits.queue_qos0 = (queue_flags & 1U) != 0;
        limits.subscriptions_max = in.u32();
        limits.outbox_entries_max = in.u64();
        limits.retained_max = in.u64();
        const unsigned flags = in.u8();
        limits.shared_handover_on_disconnect = (flags & 1U) != 0;
        limits.client_events = (flags & 16U) != 0;
        limits.online_events = (flags & 32U) != 0;
        // Each value of ShardRules has a flag, which is set together with all earlier ones.
        const unsigned reached =
            ((flags >> 1U) & 7U) | ((flags >> 3U) & 24U) | ((queue_flags & 6U) << 4U);
        if (!std::has_single_bit(reached + 1)) in.fail();
        limits.rules = static_cast<ShardRules>(std::countr_one(reached));
        return limits;
    }
};

// What a shard obeys until its first SetLimits. Logs and stores of 0.1.0 rely on it.
inline constexpr ShardLimits kInitialLimits{.rules = ShardRules::Original};

// The defaults of mqtt.max_queued_messages and mqtt.max_queued_bytes.
inline constexpr QueueLimits kDefaultQueueLimits{1'000'000, uint64_t{1} << 30U, QueuePolicy::Pace};

}  // namespace quorate::cluster
