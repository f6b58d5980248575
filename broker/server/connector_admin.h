// Connects the administration service to the cluster's connectors.
#pragma once

#include <memory>

#include "broker/admin/connector_target.h"
#include "broker/connector/runtime/manager.h"

namespace quorate::broker {

// The arguments outlive it.
[[nodiscard]] std::unique_ptr<ConnectorTarget> make_connector_target(
    const cluster::Cluster& cluster, connector::Manager& manager);

[[nodiscard]] connector::StartBarrier::Probe make_subscription_probe(cluster::Cluster& cluster);

}  // namespace quorate::broker
