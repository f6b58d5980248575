// What a channel keeps about a subscriber that has its own limits or has fallen behind (G11).
//
// Thread: the loop's. Owner: Channel, which makes it with its first use.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "broker/mqtt/limits.h"
#include "broker/mqtt/parked_messages.h"
#include "proto/base/queue_pacer.h"

namespace quorate::broker {

struct SubscriberFlow {
    std::optional<MemoryQueueLimits> limits;  // by a rule; none: those of ChannelLimits
    QueuePacer pacer;                         // of the pending queue
    uint64_t acknowledged = 0;
    uint64_t dropped = 0;        // by limits, on this connection
    uint64_t burst_bytes = 0;    // of output, up to the end of the last QoS 0 message of a burst
    uint64_t burst_copied = 0;   // the part of it that is not shared
    uint32_t retained_qos0 = 0;  // in the pending queue
    bool evicted = false;
    bool parked_due = false;                 // a check may have succeeded
    std::unique_ptr<ParkedMessages> parked;  // null if there are none
};

}  // namespace quorate::broker
