// Reads a bridge's secrets and opens its streams. Each call reads the files again.
//
// Thread: one that may wait. Errors: hold no secret.
#pragma once

#include <memory>

#include "broker/connector/bridge/core/handshake.h"
#include "broker/connector/bridge/settings.h"
#include "broker/connector/bridge/transport/stream.h"

namespace quorate::broker::connector::bridge {

[[nodiscard]] Result<Login> read_login(const BridgeSettings& settings, const Endpoint& endpoint,
                                       const Secrets& secrets);
// Ready for CONNECT, within settings.connect_timeout.
[[nodiscard]] Result<std::unique_ptr<Stream>> dial(const BridgeSettings& settings,
                                                   const Endpoint& endpoint, const Secrets& secrets,
                                                   const Interrupt& interrupt);

}  // namespace quorate::broker::connector::bridge
