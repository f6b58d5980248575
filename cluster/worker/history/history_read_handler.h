// Answers the reads of the histories whose shards one worker leads.
//
//   request ─► (waits among the followers) ─► leadership round ─► its turn ─► scan ─► reply
//
// The round begins after the request has arrived, so a page has everything that was recorded
// before, and a deposed leader returns no page.
//
// Thread: the worker's. Owner: the WorkerMode. Errors: every request is answered within kWithin,
// with Unavailable if it cannot be served. Bounded: waiting requests by kRequestsMax and
// kRequestBytesMax, and pages that are being read by kScansMax. Spec: G13.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/worker/history/history_executor.h"
#include "cluster/worker/history/history_followers.h"
#include "cluster/worker/runner_table.h"
#include "cluster/worker/services/worker_services.h"
#include "proto/base/fair_queue.h"

namespace quorate::cluster {

class HistoryReadHandler {
  public:
    static constexpr std::chrono::seconds kWithin{4};
    static constexpr std::size_t kRequestsMax = 8192;
    static constexpr std::size_t kRequestBytesMax = std::size_t{16} << 20U;
    static constexpr std::size_t kScansMax = 8;

    // All arguments outlive this object.
    HistoryReadHandler(WorkerServices& services, const RunnerTable& runners, Worker& worker,
                       HistoryExecutor& executor)
        : services_(services), runners_(runners), worker_(worker), executor_(executor) {}

    void receive(const PortRef& asker, const HistoryRequest& request);
    // Call it when this node stops leading the shard. Its store may then be replaced or dropped.
    void follow(ShardId shard);
    // Returns true if a leadership round has begun, for which the groups need another iteration.
    [[nodiscard]] bool end_turn() { return (!requests_.empty() || !followers_.empty()) && work(); }

  private:
    using Time = std::chrono::nanoseconds;
    struct Pending {
        PortRef asker;
        HistoryRequest request;
        Time deadline{0};
    };

    [[nodiscard]] bool work();
    [[nodiscard]] ShardRunner* serving(ShardId shard) const;
    // Returns true if the round has begun. Otherwise it refuses the requests.
    [[nodiscard]] bool begin_round(ShardId shard, const std::vector<uint64_t>& ids);
    void on_round(ShardId shard, const std::vector<uint64_t>& ids, bool confirmed);
    void begin_scan(uint64_t id);
    void answer(uint64_t id, HistoryPage page);
    void refuse(uint64_t id) { answer(id, {.code = HistoryCode::Unavailable}); }
    [[nodiscard]] bool is_congested(const PortRef& asker) const;
    void wake_at(Time time, Time now);

    WorkerServices& services_;
    const RunnerTable& runners_;
    Worker& worker_;
    HistoryExecutor& executor_;
    // Keyed by ID, which is also the order of deadlines. The lists below may name answered IDs.
    std::map<uint64_t, Pending> requests_;
    uint64_t next_id_ = 1;
    std::size_t request_bytes_ = 0;
    HistoryFollowers followers_;
    std::map<ShardId, std::vector<uint64_t>> unconfirmed_;  // requests whose round has not begun
    FairQueue<uint64_t> confirmed_;
    std::size_t scans_ = 0;
    std::optional<Time> timer_at_;
    TimerId timer_;
};

}  // namespace quorate::cluster
