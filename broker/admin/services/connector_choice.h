// Which connector a request means, and why no node runs one.
//
// Thread: gRPC's. Errors: InvalidArgument, NotFound.
#pragma once

#include <string>

#include "broker/admin/connector_target.h"

namespace quorate::broker {

struct ConnectorChoice {
    const std::string& name;  // of a stored connector, or of one in `text`; empty: the only one
    const std::string& text;  // definitions that are not stored
    const std::string& file;  // their name in errors
    GatewayPoints points = GatewayPoints::Required;
};

[[nodiscard]] Result<ConnectorEntry> chosen_connector(const ConnectorTarget& connectors,
                                                      const ConnectorChoice& choice);

// For a connector whose placement is empty.
[[nodiscard]] std::string why_unplaced(const ConnectorEntry& entry);

}  // namespace quorate::broker
