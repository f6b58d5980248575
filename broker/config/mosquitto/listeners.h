// Converts the listeners of a mosquitto.conf, with their TLS and with who may use them.
//
// Thread: any. Errors: collected in Findings.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/yaml_writer.h"

namespace quorate::broker::mosquitto_conf {

// Writes the sections `listeners` and `auth`. `ports` are those of -p, for a file that has no
// listener. Returns the sections of `conf` that became listeners.
std::vector<const Section*> write_listeners(const ConfFile& conf,
                                            const std::vector<uint16_t>& ports,
                                            const Machine& machine, YamlWriter& out,
                                            Findings& findings);

}  // namespace quorate::broker::mosquitto_conf
