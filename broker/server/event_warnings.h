// Warns once when an `events` option is on and every client of a listener may read the events. The
// warning is given again after its cause has gone and returned.
//
// Thread: the main thread. Owner: the broker.
#pragma once

#include "broker/server/node_context.h"

namespace quorate::broker {

class AccessRules;

class EventWarnings {
  public:
    explicit EventWarnings(const NodeContext& node) : node_(node) {}

    // At the start, and about once a second. `rules`: those in force; null: none.
    void supervise(const AccessRules* rules);

  private:
    const NodeContext& node_;
    bool told_ = false;
};

}  // namespace quorate::broker
