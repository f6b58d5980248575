// What all parts of the server share, for one incarnation of the node.
//
// Owner: the broker; it outlives the cluster, whose threads write metrics.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "broker/admin/metrics_text.h"
#include "broker/admin/services/call_meter.h"
#include "broker/metrics/node_figures.h"
#include "broker/server/settings.h"

namespace quorate::broker {

// All that the server does differently as a cluster member. The defaults are a standalone node's.
struct Deployment {
    const char* role = "alone";            // a label of quorate_node_info
    std::chrono::seconds serve_limit{60};  // how long the start waits for every group to serve
    // The start depends on other nodes, which may be away for long: the HTTP endpoint opens first
    // and says so, and after serve_limit the node starts anyway.
    bool waits_for_peers = false;
    bool has_peers = false;    // status.json lists them, and they may have authenticated a will
    bool paces_drain = false;  // all clients at once would overload the other nodes
};

struct NodeContext {
    NodeContext(Config loaded, const MemoryPlan& planned, BuildInfo built, Logger& output,
                uint64_t rejoined);
    // Of `config`, what other threads of the broker read.
    void note_limits();

    Config config;  // of the main thread, once the loops run
    const MemoryPlan plan;
    const BuildInfo build;
    const uint64_t rejoins;
    const Deployment deployment;
    Logger& logger;
    const Log log{logger, "broker"};
    SystemClock clock;
    const std::chrono::nanoseconds started = clock.now();
    Metrics metrics;
    MetricsShard& own_metrics = metrics.make_shard();  // of the main thread
    NodeFigures figures{metrics, node_name(config), deployment.role};
    CallMeter admin_calls{&metrics.make_shard()};
    NodeStatus status;
    std::atomic<uint64_t> memory_limit{0};
    std::atomic<std::chrono::milliseconds> loop_stall{std::chrono::milliseconds(0)};
    std::atomic<bool> fenced{false};  // the cluster has ended this incarnation
};

}  // namespace quorate::broker
