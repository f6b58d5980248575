// Holds the *followers*: reads that have reached the end of a history and wait for more messages.
//
// The followers of one history are released together, so that they share a leadership round. That
// happens when the history has grown, but at most once in kBatch, or when the first of them has
// waited for HistoryQuery::kWaitMax.
//
// Pure. Thread: the worker's. Owner: the HistoryReadHandler, which bounds the number of requests.
// Errors: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/history/history_query.h"

namespace quorate::cluster {

class HistoryFollowers {
  public:
    using Time = std::chrono::nanoseconds;
    // Returns the newest message's number, or nothing if the history is gone or not led here.
    using Lookup = std::function<std::optional<uint64_t>(ShardId, SessionId)>;
    static constexpr std::chrono::milliseconds kBatch{50};

    // Returns false if the query is to be read at once, because it is behind or will be refused.
    [[nodiscard]] bool park(uint64_t request, ShardId shard, const HistoryQuery& query,
                            const HistoryStatus& status, Time now);
    // Removes and returns the requests that are due to be read.
    [[nodiscard]] std::vector<uint64_t> release(const Lookup& lookup, Time now);
    // Returns when release() is next due even if nothing more is recorded.
    [[nodiscard]] std::optional<Time> next_release(Time now) const;
    [[nodiscard]] bool empty() const { return histories_.empty(); }

  private:
    struct Followed {
        uint64_t released = 0;  // the newest message at the last release
        Time quiet_until{0};
        Time wait_until{0};  // when the followers are released, or an unused entry is erased
        uint64_t lowest_after = 0;
        std::vector<uint64_t> parked{};
    };

    std::map<std::pair<ShardId, SessionId>, Followed> histories_;
};

}  // namespace quorate::cluster
