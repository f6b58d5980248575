// How large the queue of one session may become, and what happens when it is full.
//
// Pure. Thread: any; a value. Errors: a reader fails on bytes that are no limits. Spec: G11.
#pragma once

#include <cstdint>

#include "proto/base/bytes.h"

namespace quorate::cluster {

// What happens to a message for a full queue. Whatever is dropped is counted. Stored format.
enum class QueuePolicy : uint8_t {
    DropOldest,
    DropNewest,
    Reject,
    // Publishers are slowed while the client is connected, and the client is evicted when that does
    // not help. An offline session drops its oldest message. Needs Feature::FlowControl.
    Pace,
};

struct QueueLimits {
    uint32_t messages_max = 0;
    uint64_t bytes_max = 0;
    QueuePolicy policy = QueuePolicy::Pace;

    bool operator==(const QueueLimits&) const = default;

    void write(RecordWriter& out) const {
        out.u32(messages_max);
        out.u64(bytes_max);
        out.u8(static_cast<uint8_t>(policy));
    }

    [[nodiscard]] static QueueLimits read(RecordReader& in) {
        QueueLimits limits;
        limits.messages_max = in.u32();
        limits.bytes_max = in.u64();
        const uint8_t stored = in.u8();
        if (stored > static_cast<uint8_t>(QueuePolicy::Pace) || limits.messages_max == 0) in.fail();
        if (!in.failed()) limits.policy = static_cast<QueuePolicy>(stored);
        return limits;
    }
};

}  // namespace quorate::cluster
