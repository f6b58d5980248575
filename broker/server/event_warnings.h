// Warns once when an `events` option is on and cannot work yet, and once when every client of a
// listener may read the events. Each warning is given again after its cause has gone and returned.
//
// Thread: the main thread. Owner: the broker.
#pragma once

#include <chrono>
#include <optional>

#include "broker/server/node_context.h"

namespace quorate::broker {

class AccessRules;

class EventWarnings {
  public:
    explicit EventWarnings(const NodeContext& node) : node_(node) {}

    // At the start, and about once a second. `rules`: those in force; null: none.
    void supervise(const cluster::Cluster& cluster, const AccessRules* rules);

  private:
    void watch_level(const cluster::Cluster& cluster);
    void watch_rules(const AccessRules* rules);

    const NodeContext& node_;
    std::optional<std::chrono::nanoseconds> level_low_since_;
    bool level_reached_ = false;  // it never falls
    bool level_told_ = false;
    bool rules_told_ = false;
};

}  // namespace quorate::broker
