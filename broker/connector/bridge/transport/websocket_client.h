// The client's side of MQTT over WebSocket. Spec: RFC 6455; MQTT 5 §6.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "broker/connector/bridge/transport/endpoint.h"
#include "broker/connector/bridge/transport/stream.h"

namespace quorate::broker::connector::bridge {

[[nodiscard]] std::unique_ptr<Stream> start_websocket(std::unique_ptr<Stream> inner,
                                                      const Endpoint& endpoint);
// The Sec-WebSocket-Accept that answers a Sec-WebSocket-Key.
[[nodiscard]] std::string websocket_accept(std::string_view key);

}  // namespace quorate::broker::connector::bridge
