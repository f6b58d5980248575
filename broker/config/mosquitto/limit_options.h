// Converts the limits of a mosquitto.conf, with its units and its values for "no limit".
//
// Thread: any. Errors: collected in Findings.
#pragma once

#include <vector>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/yaml_writer.h"

namespace quorate::broker::mosquitto_conf {

// Writes the sections `mqtt` and `limits`.
void write_limits(const Section& global, const std::vector<const Section*>& listeners,
                  YamlWriter& out, Findings& findings);

}  // namespace quorate::broker::mosquitto_conf
