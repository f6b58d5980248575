// `connector test` of a bridge. It publishes nothing, and does not touch the bridge's session.
//
// Thread: any but a loop.
#pragma once

#include <string>

#include "broker/connector/bridge/settings.h"

namespace quorate::broker::connector::bridge {

// `target` names the remote in the result.
[[nodiscard]] Result<std::string> check_bridge(const BridgeSettings& settings,
                                               const std::string& target, const Secrets& secrets,
                                               const Interrupt& interrupt);

}  // namespace quorate::broker::connector::bridge
