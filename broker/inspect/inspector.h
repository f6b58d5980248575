// Answers what administrators ask of this node, here or at another one: see
// proto/quorate/v1/inspect.proto.
//
// Thread: ask() from any; answers are made on threads of its own, which wait for loops and workers
// so that nobody else does. Owner: the broker; stopped before loops and cluster.
// Errors: InvalidArgument for bytes that are no question; Unavailable when a loop does not answer.
// Bounded: kThreads questions at a time and kWaitingMax that wait; an answer is made within
// kWithin or is a part of what was asked; one that needs a quorum within ShardLook::kWithin.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "broker/auth/work_pool.h"
#include "broker/frontend/front_end.h"
#include "broker/inspect/client_finder.h"
#include "broker/inspect/client_mover.h"
#include "broker/inspect/connector_browser.h"
#include "broker/inspect/connector_reader.h"
#include "broker/inspect/connector_tester.h"
#include "broker/inspect/loop_visit.h"
#include "broker/inspect/node_monitor.h"
#include "broker/inspect/own_facts.h"
#include "broker/inspect/top_reader.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class ClientPageQuestion;
class MoveOrder;
class NodeQuestion;
class SessionQuestion;
class TraceQuestion;
class UpkeepQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

class Rebalancer;
class UsageExchange;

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

    void ask(std::string question, cluster::BrokerReply reply);
    void stop();

  private:
    void dispatch(const std::string& bytes, const cluster::BrokerReply& reply);
    [[nodiscard]] Result<std::string> answer(const v1::NodeQuestion& question);
    [[nodiscard]] Result<std::string> clients(const v1::ClientPageQuestion& question);
    [[nodiscard]] Result<std::string> sessions(const v1::SessionQuestion& question) const;
    [[nodiscard]] Result<std::string> disconnect(const std::string& client_id);
    [[nodiscard]] Result<std::string> topic(const std::string& name);
    [[nodiscard]] Result<std::string> trace(const v1::TraceQuestion& question) const;
    [[nodiscard]] std::string figures() const;
    [[nodiscard]] Result<std::string> move(const v1::MoveOrder& order);
    [[nodiscard]] std::string debug() const;

    const Parts parts_;
    const LoopVisit loops_;
    ClientFinder finder_{parts_.cluster, parts_.loops, parts_.listeners};
    TopReader top_{parts_.loops};
    ClientMover mover_{parts_.loops, parts_.status, kWithin};
    ConnectorTester tester_;
    ConnectorBrowser browser_;
    // Keeps slow questions from making this node look unresponsive in the overview.
    WorkPool monitor_thread_{"monitor", 1, kWaitingMax};
    WorkPool threads_{"inspector", kThreads, kWaitingMax};  // last: its tasks use the rest
};

// This node's part of the service quorate.v1.Upkeep: inspector_upkeep.cpp.
[[nodiscard]] Result<std::string> answer_of_upkeep(const Inspector::Parts& parts,
                                                   const v1::UpkeepQuestion& question);

}  // namespace quorate::broker
