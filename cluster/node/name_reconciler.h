// Makes `meta` record this node under its configured name.
//
// The recorded name decides which member a node with an empty disk replaces, and which certificate
// the other nodes accept. It differs from the configured name after node.name was changed, and in
// data directories below feature level 5 that ran standalone or were restored (`node-1`).
//
// Thread: NodeControl's for step(), any for pending(). Owner: NodeControl; it outlives the workers.
// Errors: each cause is logged once; the node keeps its recorded name and tries again.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>
#include <string>

#include "cluster/link/link.h"
#include "cluster/meta/meta_state.h"
#include "cluster/node/meta_asker.h"
#include "proto/base/log.h"

namespace quorate::cluster {

class NameReconciler {
  public:
    // `tls` names this node's files for the links, if they use TLS.
    NameReconciler(std::string name, std::optional<link::LinkTlsFiles> tls, MetaAsker& asker,
                   const Log& log);

    // Requires: the local `meta` has applied this incarnation's StartNode.
    void step(const MetaState& meta, NodeId self, std::chrono::nanoseconds now);
    // Returns true if the recorded name differs from the configured one, and no obstacle is known.
    [[nodiscard]] bool pending(const MetaState& meta, NodeId self) const;

  private:
    enum class Obstacle : uint8_t { None, Certificate, NameTaken };

    [[nodiscard]] Obstacle obstacle_in(const MetaState& meta, NodeId self) const;
    void report(Obstacle obstacle, const std::string& recorded) const;

    const std::string name_;
    const std::optional<link::LinkTlsFiles> tls_;
    MetaAsker& asker_;
    const Log log_;
    std::atomic<Obstacle> obstacle_{Obstacle::None};
    std::chrono::nanoseconds next_attempt_{0};
};

}  // namespace quorate::cluster
