// Whether the node is alive and ready, and the watch on its loops and its memory.
//
// Thread: any, unless a method says otherwise. Probes come before the cluster and the loops exist.
#pragma once

#include <atomic>
#include <mutex>
#include <string>

#include "broker/admin/services/health_service.h"
#include "broker/metrics/http_endpoint.h"
#include "broker/server/loop_group.h"
#include "broker/server/watchdog.h"

namespace quorate::broker {

class NodeHealth {
  public:
    NodeHealth(NodeContext& node, const LoopGroup& loops) : node_(node), loops_(loops) {}

    // What the start waits for, for readiness.
    void note_waiting(const std::string& waits_for);
    // Once all parts of the server are made; null before they stop.
    void set_serving(const cluster::Cluster* cluster) { serving_.store(cluster); }
    // Null: the parts of the server are still being made, or stop.
    [[nodiscard]] const cluster::Cluster* serving() const { return serving_.load(); }

    [[nodiscard]] Readiness readiness() const;
    [[nodiscard]] bool alive() const { return serving() == nullptr || !loops_.overdue_turn(); }
    [[nodiscard]] HealthProbes health_probes() const;
    // For status.json.
    [[nodiscard]] std::string what_is(const std::string& name) const;

    // Ends the process if a loop has stalled, and sets the overload level. Thread: main.
    void supervise();

  private:
    NodeContext& node_;
    const LoopGroup& loops_;
    std::atomic<const cluster::Cluster*> serving_{nullptr};
    mutable std::mutex waits_mutex_;
    std::string waits_for_;  // guarded by waits_mutex_
    StallDetector stalls_;
};

}  // namespace quorate::broker
