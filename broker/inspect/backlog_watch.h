// Watches how full the declared queues, the connectors' queues and the dead letters of both are in
// the shards that this node leads, and forecasts when they and the node's budgets will be full.
// The same scan counts and judges the messages that wait there; see waiting_scan.h.
//
// A scan visits the shards one after the other on their workers, and nobody waits for it. It leaves
// out the shards that can hold nothing of this kind. A new leader begins its forecasts anew.
//
// Thread: supervise() on the main one, the others on any. Owner: the broker, which stops the
// cluster first. Errors: a scan that finds a worker's mailbox full is given up, and tried again.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "broker/admin/overview/backlog_problems.h"
#include "broker/admin/overview/fill_forecast.h"
#include "broker/connector/runtime/store.h"
#include "broker/inspect/waiting_scan.h"
#include "cluster/runtime/cluster.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {

struct BacklogReport {
    std::vector<Backlog> backlogs;  // without dead-letter queues that are empty
    std::map<std::string, std::chrono::seconds> budgets_full_in;  // of those that are filling up
    WaitingFigures waiting;
    std::vector<WaitingFinding> findings;

    // Returns Prometheus text.
    [[nodiscard]] std::string metrics_text() const;
};

class BacklogWatch {
  public:
    // Call it about once a second. `connectors` may be null.
    void supervise(const cluster::Cluster& cluster, const connector::StoredConnectors* connectors,
                   std::chrono::nanoseconds now);
    [[nodiscard]] BacklogReport latest() const;
    [[nodiscard]] std::chrono::seconds oldest_in_groups() const;

  private:
    struct Partition {
        std::string client_id;
        Backlog letters;  // with the limits, which only the definition has
    };
    struct Scan {
        const cluster::Cluster* cluster = nullptr;
        std::chrono::seconds began{0};
        std::map<ShardId, std::vector<Partition>> left;  // the shards to visit
        std::vector<Backlog> found;
    };
    struct Forecasts {
        FillForecast messages;
        FillForecast bytes;
    };
    using Key = std::tuple<Backlog::Kind, std::string, std::string, uint32_t>;

    void plan(const connector::StoredConnectors* connectors);
    void post_next();
    void read(const cluster::ShardRunner& shard);
    [[nodiscard]] BacklogReport forecast(const cluster::ClusterCounts& counts);

    Scan scan_;  // while scanning_, of the worker that reads a shard; otherwise of the main thread
    WaitingScan waiting_;                 // likewise
    std::map<Key, Forecasts> forecasts_;  // this and the next two are of the main thread
    std::map<std::string, FillForecast> budgets_;
    WaitingJudge judge_;

    mutable std::mutex mutex_;  // guards what follows
    bool scanning_ = false;
    BacklogReport latest_;
};

}  // namespace quorate::broker
