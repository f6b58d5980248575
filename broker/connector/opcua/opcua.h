// The OPC UA gateway.
#pragma once

#include <memory>

#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector {

// See Kind::read.
[[nodiscard]] std::unique_ptr<Driver> read_opcua(Section& connector, const Settings& settings);

}  // namespace quorate::broker::connector
