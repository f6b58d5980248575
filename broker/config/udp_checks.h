// The rules for the options of MQTT-SN and QUIC listeners.
//
// Thread: any; a pure function.
#pragma once

#include <string>
#include <vector>

#include "broker/config/checks.h"

namespace quorate::broker {

// For a listener of any kind, since the others must not have these options. `option` names it.
void check_udp_listener(const Config& config, const ListenerConfig& listener,
                        const std::string& option, std::vector<ConfigProblem>& problems);

}  // namespace quorate::broker
