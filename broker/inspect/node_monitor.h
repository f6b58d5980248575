// This node's part of the service quorate.v1.Overview: it samples its own counters, and reports its
// figures and problems. It reads only what is already counted and never waits for a loop or a
// worker.
//
// Thread: sample() on the main thread, the rest on any. Owner: the broker. Errors: none.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>

#include "broker/admin/overview/history_ring.h"
#include "broker/admin/overview/node_problems.h"
#include "broker/admin/overview/tenant_problems.h"
#include "broker/frontend/front_end_options.h"
#include "broker/inspect/backlog_watch.h"
#include "broker/inspect/offline_queues.h"
#include "broker/inspect/own_facts.h"

namespace quorate::v1 {
class HistoryPart;
class OverviewPart;
}  // namespace quorate::v1

namespace quorate::broker {

class UsageExchange;

class NodeMonitor {
  public:
    struct Parts {
        const cluster::Cluster& cluster;
        const Metrics& metrics;
        const NodeStatus& status;
        std::function<void()> refresh_metrics;  // what shards count reaches the metrics only then
        HistoryRing& history;                   // outlives a rejoin; used only through this class
        const OfflineQueueWatch& offline_queues;
        const BacklogWatch& backlogs;
        const UsageExchange& tenants;
        MetricsShard& own_metrics;  // of the main thread
    };
    explicit NodeMonitor(Parts parts);

    // About once a second.
    void sample();
    [[nodiscard]] v1::OverviewPart overview(const OwnFacts& facts) const;
    [[nodiscard]] v1::HistoryPart history(uint64_t after_ms) const;

  private:
    [[nodiscard]] uint64_t queued() const;
    [[nodiscard]] TrafficReading traffic() const;
    [[nodiscard]] EventCounts events() const;
    void sample_health(std::chrono::nanoseconds now);
    void sample_tenants(std::chrono::nanoseconds now);
    void sample_cpu(std::chrono::nanoseconds now);
    [[nodiscard]] NodeCondition condition(const OwnFacts& facts,
                                          const BacklogReport& backlogs) const;

    const Parts parts_;
    uint64_t scrubbed_bytes_ = 0;
    double cpu_seconds_ = 0;
    std::chrono::nanoseconds cpu_read_at_{0};
    std::atomic<double> busy_cores_{0};
    std::chrono::nanoseconds events_read_at_{0};  // of the main thread
    mutable std::mutex mutex_;                    // guards parts_.history and the next three
    RecentEvents events_;
    OutcomeWatch outcomes_;
    TenantRefusals tenant_refusals_;
};

}  // namespace quorate::broker
