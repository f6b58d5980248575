// MQTT over QUIC: the handlers of one listener, one per event loop.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "broker/config/config.h"
#include "broker/edge/udp/udp_host.h"
#include "proto/base/result.h"

namespace quorate::broker::quic {

// One handler for each host, in their order; they share the listener's secrets. The hosts outlive
// them. Fails in a build without QUIC, and for TLS options that GnuTLS cannot apply.
[[nodiscard]] Result<std::vector<std::unique_ptr<UdpHandler>>> make_servers(
    std::span<UdpHost* const> hosts, const QuicConfig& config);

}  // namespace quorate::broker::quic
