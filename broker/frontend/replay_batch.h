// Plans which pages of retained messages a durable session requests together, so that they share
// their commits: one page for each of many filters, and one for each shard of a wildcard filter.
//
// QoS 0 messages go straight to the client's output, which must not overflow. So the pages of a
// batch share a byte budget. A page that needs more comes back empty, and gets more next time.
//
// Pure. Thread: the event loop's. Errors: none. Spec: R-4.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "broker/frontend/replay_schedule.h"

namespace quorate::broker {

struct BatchedPage {
    ReplaySchedule::Replay* replay = nullptr;
    std::optional<ShardId> ahead;  // the shard to read ahead; unset for the replay's next page
    uint32_t bytes = 0;
};

// Returns the pages of the next batch, and removes their shards from Replay::ahead. An empty result
// means that the first replay's next page is to be requested alone, without a batch's byte limit.
// Requires: Replay::ahead is planned.
[[nodiscard]] std::vector<BatchedPage> plan_batch(std::span<ReplaySchedule::Replay* const> replays,
                                                  uint32_t pages_max, uint64_t bytes_max);

// Raises the replay's bytes per page after a page did not fit. Returns false if no batch could give
// it enough.
[[nodiscard]] bool widen_pages(ReplaySchedule::Replay& replay, uint64_t bytes_max);

}  // namespace quorate::broker
