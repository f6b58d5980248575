// What bounds the memory of a message on its way to many sessions. Only simulations and
// tests change these, so that small messages take the paths of large ones.
#pragma once

#include <cstddef>
#include <cstdint>

#include "proto/base/payload_pool.h"

namespace quorate::cluster {

struct FanOutLimits {
    // From this size on, parcels refer to a payload and do not copy it.
    std::size_t shared_from = PayloadPool::kBytesMin;
    // See LanePacer: the commands of one message are paced from this sum on, and so much of them
    // is unanswered per worker.
    uint64_t paced_from = uint64_t{64} << 10U;
    uint64_t command_bytes = uint64_t{6} << 20U;
    // See FeedBudget: a worker reads so much from queues in a turn, and longer queues than
    // `backlog_from` wait beyond that.
    uint64_t turn_bytes = uint64_t{4} << 20U;
    uint64_t backlog_from = uint64_t{4} << 10U;
    uint64_t body_cache_bytes = uint64_t{16} << 20U;  // of a worker; see BodyCache
    uint64_t link_window_bytes = uint64_t{8} << 20U;  // see SentPayloads
    uint32_t copies_max = 1U << 16U;                  // see CopyDesk
};

}  // namespace quorate::cluster
