// Reads that have reached the end of a history, and wait for its next message.
//
// The followers of one history are released together, so that they share a leadership round: when
// it has grown, but only once in kBatch, or when the first of them has waited for kWaitMax.
//
// Pure. Thread, Owner: the HistoryReadHandler, which bounds the number of requests. Errors: none.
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
    // The newest number. Nothing: the history is gone, or its shard is not led here.
    using Lookup = std::function<std::optional<uint64_t>(ShardId, SessionId)>;
    static constexpr std::chrono::milliseconds kBatch{50};

    // False: the query is to be read at once, because it is behind or will be refused.
    [[nodiscard]] bool park(uint64_t request, ShardId shard, const HistoryQuery& query,
                            const HistoryStatus& status, Time now);
    // The requests to read now.
    [[nodiscard]] std::vector<uint64_t> release(const Lookup& lookup, Time now);
    // When release() is due even if nothing more is recorded.
    [[nodiscard]] std::optional<Time> next_release(Time now) const;
    [[nodiscard]] bool empty() const { return histories_.empty(); }

  private:
    struct Followed {
        uint64_t released = 0;  // the newest message at the last release
        Time quiet_until{0};
        Time wait_until{0};  // without followers: when the entry is forgotten
        uint64_t lowest_after = 0;
        std::vector<uint64_t> parked{};
    };

    std::map<std::pair<ShardId, SessionId>, Followed> histories_;
};

}  // namespace quorate::cluster
