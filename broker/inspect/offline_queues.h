// Finds the sessions that have been offline for long and keep queueing, in the shards that this
// node leads, and warns of them.
//
// A session counts by its own backlog, so any number of devices may sleep with a few messages each.
// A scan reads only those that the shards list as having a backlog, a page at a time on the
// workers, and nobody waits for it. There is none while the node's totals rule such a session out.
//
// Thread: supervise() on the main one, latest() on any. Owner: the broker, which stops the cluster
// first. Errors: a scan that finds a worker's mailbox full is given up, and tried again later.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "cluster/runtime/cluster.h"
#include "cluster/runtime/node_look.h"
#include "cluster/sessions/queue_limits.h"
#include "proto/base/log.h"

namespace quorate::broker {

struct OfflineQueues {
    static constexpr uint64_t kMessagesMin =
        cluster::kOfflineBacklogMessages;  // either one suffices
    static constexpr uint64_t kBytesMin = cluster::kOfflineBacklogBytes;
    static constexpr std::size_t kLargestMax = 3;

    struct Session {
        std::string client_id;
        uint64_t messages = 0;
        uint64_t bytes = 0;
    };

    // Adds the session if it counts.
    void consider(const cluster::SessionView& session, ClusterTime now,
                  std::chrono::milliseconds offline_min);
    // For --away-for: the time that all of them have been offline, rounded down, such as "3d".
    [[nodiscard]] std::string away_for() const;

    uint64_t sessions = 0;
    uint64_t messages = 0;
    uint64_t bytes = 0;
    std::chrono::seconds shortest_absence{0};
    std::vector<Session> largest;  // by bytes, descending
};

// Warns at once, then hourly, or after a minute if the number of sessions has doubled.
class OfflineQueueWarning {
  public:
    explicit OfflineQueueWarning(const Log& log) : log_(log) {}
    void note(const OfflineQueues& found, std::chrono::nanoseconds now);

  private:
    const Log log_;
    std::optional<std::chrono::nanoseconds> warned_at_;
    uint64_t warned_of_ = 0;  // sessions
};

class OfflineQueueWatch {
  public:
    explicit OfflineQueueWatch(const Log& log) : warning_(log) {}

    // About once a second. `offline_min`: mqtt.offline_queue_warning.
    void supervise(const cluster::Cluster& cluster, std::chrono::nanoseconds now,
                   std::chrono::milliseconds offline_min);
    // Of the last complete scan.
    [[nodiscard]] OfflineQueues latest() const;

  private:
    struct Scan {
        const cluster::Cluster* cluster = nullptr;
        std::chrono::milliseconds offline_min{0};
        uint32_t shard = 0;
        SessionId after;
        OfflineQueues found;
    };

    void post_page();
    void read_page(const cluster::ShardRunner& shard);

    OfflineQueueWarning warning_;
    std::chrono::nanoseconds scanned_at_{0};
    Scan scan_;  // while scanning_, of the worker that reads a page; otherwise of the main thread

    mutable std::mutex mutex_;  // guards what follows
    bool scanning_ = false;
    OfflineQueues latest_;
};

}  // namespace quorate::broker
