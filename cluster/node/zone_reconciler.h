// Makes `meta` record this node's configured zone. If none is configured, the record stays as it
// is, so a start at which the zone could not be determined moves no replica.
//
// Thread: NodeControl's. Owner: NodeControl. Errors: none; it retries until the zone is recorded.
#pragma once

#include <chrono>
#include <string>

#include "cluster/meta/meta_state.h"
#include "cluster/node/meta_asker.h"
#include "proto/base/log.h"

namespace quorate::cluster {

class ZoneReconciler {
  public:
    ZoneReconciler(std::string zone, MetaAsker& asker, const Log& log);

    // Requires: the local `meta` has applied this incarnation's StartNode.
    void step(const MetaState& meta, NodeId self, std::chrono::nanoseconds now);

  private:
    const std::string zone_;
    MetaAsker& asker_;
    const Log log_;
    std::chrono::nanoseconds next_attempt_{0};
};

}  // namespace quorate::cluster
