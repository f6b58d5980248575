// Answers what administrators ask of this node, here or at another one: it passes each
// request of requests.h to its handler.
//
// Thread: ask() from any; answers are made on threads of its own, which wait for loops and workers
// so that nobody else does. Owner: the broker; stopped before loops and cluster.
// Errors: InvalidArgument for bytes that are no question; Unavailable when a loop does not answer.
// Bounded: kThreads questions at a time and kWaitingMax that wait; an answer is made within
// kWithin or is a part of what was asked; one that needs a quorum within ShardLook::kWithin.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/auth/work_pool.h"
#include "broker/frontend/front_end.h"
#include "broker/inspect/node_monitor.h"
#include "broker/inspect/own_facts.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace quorate::broker::connector {
class Manager;
}

namespace quorate::broker {

class Rebalancer;
class UsageExchange;
struct InspectedNode;

class Inspector {
  public:
    static constexpr uint32_t kThreads = 2;
    static constexpr std::size_t kWaitingMax = 1024;
    static constexpr std::chrono::milliseconds kWithin{2'000};

    struct Parts {
        const cluster::Cluster& cluster;
        std::vector<FrontEnd*> loops;
        std::vector<std::string> listeners;  // URLs by index
        NodeStatus& status;
        const Metrics& metrics;
        std::function<std::string()> metrics_page;
        std::string build;  // for people
        OwnFacts own;
        const connector::Manager& connectors;
        const NodeMonitor& monitor;
        Rebalancer& rebalancer;
        const UsageExchange& tenants;
    };
    explicit Inspector(Parts parts);
    ~Inspector();
    Inspector(const Inspector&) = delete;
    Inspector& operator=(const Inspector&) = delete;

    void ask(std::string request, cluster::BrokerReply reply);
    void stop();

  private:
    const std::unique_ptr<InspectedNode> node_;
    // Keeps slow questions from making this node look unresponsive in the overview.
    WorkPool monitor_thread_{"monitor", 1, kWaitingMax};
    WorkPool threads_{"inspector", kThreads, kWaitingMax};  // last: its tasks use the rest
};

}  // namespace quorate::broker
