// The MQTT-SN gateway of one listener on one event loop.
#pragma once

#include <memory>

#include "broker/config/config.h"
#include "broker/edge/udp/udp_host.h"

namespace quorate::broker::mqttsn {

// With DTLS if the host has a TLS context. `host` outlives the gateway.
[[nodiscard]] std::unique_ptr<UdpHandler> make_gateway(UdpHost& host, const MqttSnConfig& config);

}  // namespace quorate::broker::mqttsn
