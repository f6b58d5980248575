// This node's part of the status of connectors.
//
// Thread: the inspector's; it waits for the workers. Errors: none.
#pragma once

#include <string>

#include "proto/base/ids.h"

namespace quorate::broker {

namespace connector {
class Manager;
}

// A v1::ConnectorStatusPart. An empty name stands for all.
[[nodiscard]] std::string connector_status(const connector::Manager& manager, NodeId self,
                                           const std::string& name);

}  // namespace quorate::broker
