// Converts a mosquitto.conf to Quorate's YAML, which is then loaded like any other.
//
// Thread: any that may block. Errors: InvalidArgument with one line per problem, at most 20.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/mosquitto/machine.h"
#include "broker/config/yaml_loader.h"

namespace quorate::broker::mosquitto_conf {

struct ConvertOptions {
    std::vector<uint16_t> ports{};  // of -p
    // The YAML will be used in place of the file, so what it cannot express is lost.
    bool stands_alone = false;
};

struct Conversion {
    ConvertedConfig config;
    std::string database;  // where mosquitto keeps its data
    std::string user{};    // to run as; empty: not set
    std::string user_place{};
    std::string pid_file{};     // empty: not set
    bool local_only = false;    // the file names no listener
    bool per_listener = false;  // per_listener_settings
};

[[nodiscard]] Result<Conversion> convert(std::string_view text, const std::string& file,
                                         const ConvertOptions& options, const Machine& machine);

}  // namespace quorate::broker::mosquitto_conf
