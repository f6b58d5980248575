// `connector test`: reads every point once, as the connector would, and writes nothing.
//
// Thread: any but a loop. It ends in time to say what it has found so far.
#pragma once

#include <string>

#include "broker/connector/api/interrupt.h"
#include "broker/connector/modbus/device_settings.h"

namespace quorate::broker::connector::modbus {

// See Driver::test.
[[nodiscard]] Result<std::string> check_device(const DeviceSettings& settings,
                                               const Interrupt& interrupt);

}  // namespace quorate::broker::connector::modbus
