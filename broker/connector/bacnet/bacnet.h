// The BACnet/IP gateway.
#pragma once

#include <memory>

#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector {

// See Kind::read.
[[nodiscard]] std::unique_ptr<Driver> read_bacnet(Section& connector, const Settings& settings);

}  // namespace quorate::broker::connector
