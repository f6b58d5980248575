// What this node knows of its cluster, its links and its replicas, as metrics.
//
// Thread: any, unless a method says otherwise. Owner: the broker; it outlives the cluster, whose
// threads write here. Errors: none; a worker that is too busy leaves its figures as they were.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "broker/net/listener.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/metrics.h"

namespace quorate::broker {

// One copy of a group, as its worker last saw it.
struct ReplicaFigures {
    std::string_view role;
    uint64_t term = 0;
    uint64_t leader = 0;  // its node; 0: unknown
    uint64_t committed = 0;
    uint64_t applied = 0;
    uint64_t last = 0;
    uint64_t voters = 0;
    uint64_t learners = 0;
    std::map<NodeId, uint64_t> lags;  // of a leader: entries that each other copy lacks
};

class NodeFigures {
  public:
    NodeFigures(Metrics& metrics, std::string name, std::string role);

    // Asks the workers for their replicas, without waiting. About once a second; more calls do
    // nothing. Thread: main.
    void look(cluster::Cluster& cluster, std::chrono::nanoseconds now);
    // `text`: lines of "option: value".
    void note_config(std::string_view text);
    void note_compaction(bool ok, std::chrono::nanoseconds took);

    // At a scrape: sets the rows of metric_list.h that follow from the cluster's view, and answers
    // the text of those about this node, each peer and each listener.
    [[nodiscard]] std::string scrape(const cluster::Cluster& cluster,
                                     const std::vector<std::unique_ptr<ListenerGroup>>& listeners);
    // The page of /metrics/groups.
    [[nodiscard]] std::string groups_page(const cluster::Cluster& cluster) const;

  private:
    struct OfWorker {
        bool asked = false;  // and has not answered yet
        std::map<GroupId, ReplicaFigures> replicas;
    };

    // Thread: that worker.
    void read_replicas(WorkerId worker, const std::vector<const cluster::Group*>& groups);

    const std::string name_;
    const std::string role_;
    std::chrono::nanoseconds looked_{0};  // of the main thread
    mutable std::mutex mutex_;            // guards what follows
    MetricsShard& shard_;
    std::map<WorkerId, OfWorker> workers_;
};

}  // namespace quorate::broker
