// Limits on the memory that a message uses on its way to many sessions. Except for
// `body_cache_bytes`, only simulations and tests change them, so that small messages take the paths
// of large ones.
#pragma once

#include <cstddef>
#include <cstdint>

#include "proto/base/payload_pool.h"

namespace quorate::cluster {

struct FanOutLimits {
    // From this size on, parcels refer to a payload and do not copy it.
    std::size_t shared_from = PayloadPool::kBytesMin;
    // See LanePacer. The commands of one message are paced if together they have `paced_from` bytes
    // or more. A worker keeps at most `command_bytes` of paced commands unanswered.
    uint64_t paced_from = uint64_t{64} << 10U;
    uint64_t command_bytes = uint64_t{6} << 20U;
    // See FeedBudget. A worker reads `turn_bytes` from queues in one iteration. After that, queues
    // of more than `backlog_from` bytes have to wait.
    uint64_t turn_bytes = uint64_t{4} << 20U;
    uint64_t backlog_from = uint64_t{4} << 10U;
    uint64_t body_cache_bytes = uint64_t{16} << 20U;  // per worker; see BodyCache
    uint64_t link_window_bytes = uint64_t{8} << 20U;  // see SentPayloads
    uint32_t copies_max = 1U << 16U;                  // see CopyDesk
};

}  // namespace quorate::cluster
