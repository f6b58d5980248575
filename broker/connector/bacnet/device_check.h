// `connector test`: checks each device's instance, and reads each point once.
//
// Thread: any but a loop. It takes at most gateway::kCheckTime.
#pragma once

#include <string>

#include "broker/connector/bacnet/site.h"

namespace quorate::broker::connector::bacnet {

[[nodiscard]] Result<std::string> check_site(const Site& site, const Interrupt& interrupt);

}  // namespace quorate::broker::connector::bacnet
