// Writes the bridge sections of a mosquitto.conf as `connectors`.
//
// Thread: any that may block. Errors: collected in Findings.
#pragma once

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/yaml_writer.h"

namespace quorate::broker::mosquitto_conf {

// Secrets stay in the file; the definition names it.
void write_bridges(const ConfFile& conf, const Machine& machine, YamlWriter& out,
                   Findings& findings);

}  // namespace quorate::broker::mosquitto_conf
