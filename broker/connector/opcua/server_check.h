// `connector test` and `connector browse`, each in a session of its own.
//
// Thread: any but a loop.
#pragma once

#include "broker/connector/opcua/server_settings.h"

namespace quorate::broker::connector::opcua {

[[nodiscard]] TestReport check_server(const ServerSettings& settings, const Secrets& secrets,
                                      const Interrupt& interrupt);
[[nodiscard]] Status list_server(const ServerSettings& settings, const BrowseContext& context,
                                 Listing& listing);

}  // namespace quorate::broker::connector::opcua
