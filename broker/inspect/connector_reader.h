// This node's part of the status of connectors, and of skipping their messages.
//
// Thread: the inspector's; it waits for the workers. Errors: none.
#pragma once

#include <string>

#include "proto/base/ids.h"

namespace quorate::v1 {
class ConnectorSkipQuestion;
class ConnectorStatusPart;
}  // namespace quorate::v1

namespace quorate::broker {

namespace connector {
class Manager;
}

// A v1::ConnectorStatusPart. An empty name stands for all.
[[nodiscard]] v1::ConnectorStatusPart connector_status(const connector::Manager& manager,
                                                       NodeId self, const std::string& name);
void request_skip(const connector::Manager& manager, const v1::ConnectorSkipQuestion& question);

}  // namespace quorate::broker
