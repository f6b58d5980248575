// The share that one partition has of its connector's limits.
//
// Pure. Thread: any.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector {

struct PartitionLimits {
    cluster::QueueLimits queue;
    DeadLetterLimits dead_letters;
};

// `keeps`: the cluster has Feature::KeptMessages. Until then a node of the previous release may run
// the partition next, so what the definition leaves out has that release's defaults.
[[nodiscard]] inline PartitionLimits partition_limits(const Settings& settings, uint32_t partition,
                                                      bool keeps) {
    constexpr uint32_t kEarlierMessages = 1'000'000;
    PartitionLimits out{settings.queue, settings.dead_letter_queue};
    if (!keeps && out.queue.history_age_s == 0) {
        if (out.queue.by_default) out.queue.policy = cluster::QueuePolicy::DropOldest;
        out.queue.by_default = false;
        if (!settings.named.messages) out.queue.messages_max = kEarlierMessages;
        const DeadLetterLimits earlier;
        if (!settings.named.letter_messages) out.dead_letters.messages = earlier.messages;
        if (!settings.named.letter_bytes) out.dead_letters.bytes = earlier.bytes;
    }
    const uint32_t partitions = std::max(1U, settings.partitions);
    out.queue.messages_max = std::max(1U, out.queue.messages_max / partitions);
    out.queue.bytes_max /= partitions;
    out.queue.partition = static_cast<uint16_t>(partition);
    out.queue.partitions = static_cast<uint16_t>(partitions);
    out.queue.queue_qos0 = settings.persist_qos0;
    out.dead_letters.messages = std::max(1U, out.dead_letters.messages / partitions);
    out.dead_letters.bytes /= partitions;
    return out;
}

}  // namespace quorate::broker::connector
