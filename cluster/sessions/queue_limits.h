// Defines what a session's queue accepts, how large it may grow, and what it does when full.
//
// Pure. Thread: any; a value. Errors: read() fails its reader on malformed bytes. Spec: G11.
#pragma once

#include <cstdint>

#include "proto/base/bytes.h"

namespace quorate::cluster {

// A queue with so many messages or bytes is a backlog, of which an operator is told.
inline constexpr uint64_t kOfflineBacklogMessages = 1000;
inline constexpr uint64_t kOfflineBacklogBytes = 16ULL << 20U;

// Says what a full queue does with a message. Every drop is counted. Part of the stored format.
enum class QueuePolicy : uint8_t {
    DropOldest,
    DropNewest,
    Reject,
    // Publishers are slowed while the client is connected, and the client is evicted when that does
    // not help. An offline session drops its oldest message, and a declared queue refuses.
    Pace,
};

struct QueueLimits {
    uint32_t messages_max = 0;
    uint64_t bytes_max = 0;
    QueuePolicy policy = QueuePolicy::Pace;
    // The next three do not apply to shared subscriptions.
    // The session takes only topics with hash64(topic) % partitions == partition.
    uint16_t partition = 0;
    uint16_t partitions = 1;
    // A QoS 0 message that matches a subscription of QoS 1 or 2 is promoted: queued at QoS 1.
    bool queue_qos0 = false;
    // If above 0, the session is a history: it keeps its messages in a log for that many seconds,
    // within `bytes_max`, and queues nothing. It stays a history until it ends.
    uint32_t history_age_s = 0;
    // If above 0, the queues with this `account` may together hold that many bytes on each node.
    uint64_t total_bytes = 0;
    uint64_t account = 0;
    // The definition of this connector names no policy, so `policy` is the default of level 18. A
    // queue that was over half full at that level keeps DropOldest until the operator chooses.
    bool by_default = false;

    // These bits of the stored policy byte say which optional fields follow; defaults are omitted.
    static constexpr uint8_t kSelectionFollows = 0x80;  // partition, partitions, queue_qos0; last
    static constexpr uint8_t kHistoryFollows = 0x40;    // history_age_s; second
    static constexpr uint8_t kTotalFollows = 0x20;      // total_bytes, account; first
    static constexpr uint8_t kByDefault = 0x10;         // by_default itself

    [[nodiscard]] bool has_selection() const { return partitions != 1 || queue_qos0; }
    [[nodiscard]] bool keeps_old_policy() const {
        return by_default && policy == QueuePolicy::DropOldest;
    }

    bool operator==(const QueueLimits&) const = default;

    void write(RecordWriter& out) const {
        out.u32(messages_max);
        out.u64(bytes_max);
        out.u8(static_cast<uint8_t>(
            static_cast<uint8_t>(policy) | (has_selection() ? kSelectionFollows : 0) |
            (history_age_s != 0 ? kHistoryFollows : 0) | (total_bytes != 0 ? kTotalFollows : 0) |
            (by_default ? kByDefault : 0)));
        if (total_bytes != 0) {
            out.u64(total_bytes);
            out.u64(account);
        }
        if (history_age_s != 0) out.u32(history_age_s);
        if (!has_selection()) return;
        out.u16(partition);
        out.u16(partitions);
        out.u8(queue_qos0 ? 1 : 0);
    }

    [[nodiscard]] static QueueLimits read(RecordReader& in) {
        QueueLimits limits;
        limits.messages_max = in.u32();
        limits.bytes_max = in.u64();
        const uint8_t byte = in.u8();
        const auto stored = static_cast<uint8_t>(
            byte & ~(kSelectionFollows | kHistoryFollows | kTotalFollows | kByDefault));
        limits.by_default = (byte & kByDefault) != 0;
        if (stored > static_cast<uint8_t>(QueuePolicy::Pace) || limits.messages_max == 0) in.fail();
        if (!in.failed()) limits.policy = static_cast<QueuePolicy>(stored);
        if ((byte & kTotalFollows) != 0) {
            limits.total_bytes = in.u64();
            limits.account = in.u64();
            if (limits.total_bytes == 0) in.fail();
        }
        if ((byte & kHistoryFollows) != 0) {
            limits.history_age_s = in.u32();
            if (limits.history_age_s == 0) in.fail();
        }
        if ((byte & kSelectionFollows) == 0) return limits;
        limits.partition = in.u16();
        limits.partitions = in.u16();
        const uint8_t flags = in.u8();
        limits.queue_qos0 = flags == 1;
        if (flags > 1 || limits.partition >= limits.partitions || !limits.has_selection())
            in.fail();
        return limits;
    }
};

}  // namespace quorate::cluster
