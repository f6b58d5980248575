// The method Connectors.ConnectorTry, after its role is checked.
//
// Thread: gRPC's; the connector's statement runs on it, within the limits of one message.
// Errors: InvalidArgument, NotFound; Unavailable if the node is short of memory.
#pragma once

#include "broker/admin/connector_target.h"

namespace quorate::v1 {
class ConnectorTryReply;
class ConnectorTryRequest;
}  // namespace quorate::v1

namespace quorate::broker {

// Sets `tried` as soon as the definition is known.
[[nodiscard]] Status try_connector(const ConnectorTarget& connectors,
                                   const v1::ConnectorTryRequest& request,
                                   v1::ConnectorTryReply& reply, ConnectorEntry& tried);

}  // namespace quorate::broker
