// Converts the listeners of a mosquitto.conf, with their TLS and with who may use them.
//
// Thread: any. Errors: collected in Findings.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/yaml_writer.h"

namespace quorate::broker::mosquitto_conf {

struct WrittenListeners {
    std::vector<const Section*> sections;  // those that became listeners
    bool local_only = false;               // the file names no listener
    bool restricted = false;               // on some listener, not everybody may do everything
};

// Writes the sections `listeners` and `auth`. `ports` are those of -p, for a file that has no
// listener.
WrittenListeners write_listeners(const ConfFile& conf, const std::vector<uint16_t>& ports,
                                 const Machine& machine, YamlWriter& out, Findings& findings);

}  // namespace quorate::broker::mosquitto_conf
